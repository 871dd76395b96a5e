#include "storage/postgres/partition_ownership.hpp"

#include <utility>

#include <canopy/error.hpp>

#include "io/clock.hpp"

namespace canopy::postgres {

namespace {
constexpr std::size_t pending_bytes_max = std::size_t{64} << 20;
constexpr Duration reconnection_pause = std::chrono::milliseconds(250);
}  // namespace

PartitionOwnership::PartitionOwnership(const Claim& claim, Database& database,
                                       std::function<void()> wake_writer)
    : claim_(claim),
      database_(database),
      wake_writer_(std::move(wake_writer)),
      confirmed_{claim.epoch, claim.token, claim.beat, claim.last} {}

bool PartitionOwnership::has_lease() const { return net::mono_now() < lease_end(); }

PartitionOwnership::Stage PartitionOwnership::stage() const {
  const std::lock_guard lock(mutex_);
  return stage_;
}

void PartitionOwnership::advance(Stage stage) {
  const std::lock_guard lock(mutex_);
  if (stage <= stage_) return;
  stage_ = stage;
  if (stage >= Stage::released) lease_end_ = MonoTime();
  changed_.notify_all();
  wake_writer_();
}

bool PartitionOwnership::wait_while_serving(Duration time_max) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, time_max, [this] { return stage_ != Stage::serving; });
}

std::optional<Rows> PartitionOwnership::repeat(Lock& lock, std::string_view sql,
                                               const Parameters& parameters, bool is_write,
                                               std::uint64_t& epoch) {
  const auto is_over = [this] { return stage_ >= Stage::released; };
  while (true) {
    changed_.wait(lock, [&] { return doubt_.empty() || is_over(); });
    if (is_over()) return std::nullopt;
    epoch = confirmed_.epoch;
    Parameters all{claim_.partition, epoch, claim_.token};
    if (is_write) all.emplace_back(confirmed_.beat);
    all.insert(all.end(), parameters.begin(), parameters.end());
    lock.unlock();
    std::string failure = "the partition's row has gone back";
    try {
      Rows rows = database_.run(sql, all);
      lock.lock();
      if (!is_write || rows.size() > 0) return rows;
    } catch (const DiskFull&) {
      lock.lock();
      return std::nullopt;
    } catch (const NotConnected&) {
      // Nothing was sent, so nothing is in doubt. The pool reports the refusal.
      lock.lock();
      changed_.wait_for(lock, reconnection_pause, is_over);
      continue;
    } catch (const Error& error) {
      lock.lock();
      failure = error.what();
    }
    if (epoch != confirmed_.epoch || is_over()) continue;
    doubt_ = "a file operation failed: " + failure;
    wake_writer_();
  }
}

std::optional<Rows> PartitionOwnership::read(std::string_view sql, const Parameters& parameters) {
  Lock lock(mutex_);
  std::uint64_t epoch = 0;
  return repeat(lock, sql, parameters, false, epoch);
}

// A new epoch may be on a server that lacks the change, so it is then made again.
bool PartitionOwnership::write(std::string_view sql, const Parameters& parameters) {
  Lock lock(mutex_);
  for (std::uint64_t epoch = 0; repeat(lock, sql, parameters, true, epoch);) {
    if (stage_ >= Stage::released) break;
    const std::uint64_t change = ++file_changes_;
    wake_writer_();
    changed_.wait(lock, [&] {
      return confirmed_file_changes_ >= change || confirmed_.epoch != epoch ||
             stage_ >= Stage::released;
    });
    if (confirmed_file_changes_ >= change && confirmed_.epoch == epoch) return true;
  }
  return false;
}

boost::system::result<std::uint64_t> PartitionOwnership::submit(Buffer record) {
  const std::lock_guard lock(mutex_);
  if (stage_ >= Stage::released || has_dropped_ || pending_bytes_ >= pending_bytes_max)
    return make_error_code(errc::queue_full);
  pending_bytes_ += record.size();
  pending_.push_back(std::move(record));
  if (pending_.size() == 1) wake_writer_();
  return confirmed_.last + pending_.size();
}

void PartitionOwnership::listen(Listener listener) {
  const std::lock_guard lock(mutex_);
  listener_ = std::move(listener);
}

void PartitionOwnership::resume() {
  const std::lock_guard lock(mutex_);
  has_dropped_ = false;
}

PartitionOwnership::Unwritten PartitionOwnership::unwritten(std::size_t bytes_max) const {
  const std::lock_guard lock(mutex_);
  Unwritten next{confirmed_, {}, file_changes_, file_changes_ > confirmed_file_changes_};
  for (std::size_t bytes = 0; bytes < bytes_max && next.records.size() < pending_.size();)
    bytes += next.records.emplace_back(pending_[next.records.size()]).size();
  return next;
}

std::uint64_t PartitionOwnership::files_beat() const {
  const std::lock_guard lock(mutex_);
  return files_beat_;
}

bool PartitionOwnership::confirm(const Mark& row, MonoTime lease_end, std::uint64_t file_changes) {
  const std::lock_guard lock(mutex_);
  if (row.last < confirmed_.last || row.last > confirmed_.last + pending_.size()) return false;
  if (stage_ < Stage::released) lease_end_ = lease_end;
  const Mark before = std::exchange(confirmed_, row);
  if (before.epoch != row.epoch) {
    doubt_.clear();
    changed_.notify_all();
  }
  if (file_changes > confirmed_file_changes_) {
    confirmed_file_changes_ = file_changes;
    files_beat_ = row.beat;
    changed_.notify_all();
  }
  for (std::uint64_t index = before.last; index < row.last; ++index) {
    pending_bytes_ -= pending_.front().size();
    pending_.pop_front();
  }
  if (row.last > before.last && listener_.persisted) listener_.persisted(row.last);
  return true;
}

void PartitionOwnership::drop_unwritten() {
  const std::lock_guard lock(mutex_);
  pending_.clear();
  pending_bytes_ = 0;
  has_dropped_ = true;
  if (listener_.dropped) listener_.dropped(confirmed_.last + 1);
}

void PartitionOwnership::doubt(const std::string& reason) {
  const std::lock_guard lock(mutex_);
  doubt_ = reason;
}

std::string PartitionOwnership::doubt_reason() const {
  const std::lock_guard lock(mutex_);
  return doubt_;
}

}  // namespace canopy::postgres
