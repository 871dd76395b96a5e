#include "postgres/tenure.hpp"

#include <canopy/error.hpp>

#include "net/clock.hpp"

namespace canopy::postgres {

namespace {
constexpr std::size_t pending_bytes_max = std::size_t{64} << 20;
}  // namespace

Tenure::Tenure(const Claim& claim, Database& database, std::function<void()> wake_writer)
    : claim_(claim),
      database_(database),
      wake_writer_(std::move(wake_writer)),
      epoch_(claim.epoch),
      persisted_(claim.last) {}

bool Tenure::has_lease() const { return net::mono_now() < lease_end(); }

Tenure::Stage Tenure::stage() const {
  const std::lock_guard lock(mutex_);
  return stage_;
}

void Tenure::advance(Stage stage) {
  const std::lock_guard lock(mutex_);
  if (stage <= stage_) return;
  stage_ = stage;
  if (stage >= Stage::released) lease_end_ = MonoTime();
  changed_.notify_all();
  wake_writer_();
}

bool Tenure::wait_while_serving(Duration time_max) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, time_max, [this] { return stage_ != Stage::serving; });
}

std::optional<Rows> Tenure::run(std::string_view sql, const Parameters& parameters) {
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return doubt_.empty() || stage_ >= Stage::released; });
    if (stage_ >= Stage::released) return std::nullopt;
    const std::uint64_t epoch = epoch_;
    lock.unlock();
    Parameters all{claim_.partition, epoch, claim_.token};
    all.insert(all.end(), parameters.begin(), parameters.end());
    try {
      return database_.run(sql, all);
    } catch (const Error& error) {
      lock.lock();
      if (epoch != epoch_ || stage_ >= Stage::released) continue;
      doubt_ = std::string("a file operation failed: ") + error.what();
      wake_writer_();
    }
  }
}

boost::system::result<std::uint64_t> Tenure::submit(Buffer record) {
  const std::lock_guard lock(mutex_);
  if (stage_ >= Stage::released || pending_bytes_ >= pending_bytes_max)
    return make_error_code(errc::queue_full);
  pending_bytes_ += record.size();
  pending_.push_back(std::move(record));
  if (pending_.size() == 1) wake_writer_();
  return persisted_ + pending_.size();
}

void Tenure::on_persisted(std::function<void(std::uint64_t index)> listener) {
  const std::lock_guard lock(mutex_);
  listener_ = std::move(listener);
}

Tenure::Unwritten Tenure::unwritten(std::size_t bytes_max) const {
  const std::lock_guard lock(mutex_);
  Unwritten next{epoch_, persisted_, {}};
  for (std::size_t bytes = 0; bytes < bytes_max && next.records.size() < pending_.size();)
    bytes += next.records.emplace_back(pending_[next.records.size()]).size();
  return next;
}

bool Tenure::confirm(std::uint64_t epoch, std::uint64_t last, MonoTime lease_end) {
  const std::lock_guard lock(mutex_);
  if (last < persisted_ || last > persisted_ + pending_.size()) return false;
  if (stage_ < Stage::released) lease_end_ = lease_end;
  if (std::exchange(epoch_, epoch) != epoch) {
    doubt_.clear();
    changed_.notify_all();
  }
  if (last == persisted_) return true;
  for (; persisted_ < last; ++persisted_) {
    pending_bytes_ -= pending_.front().size();
    pending_.pop_front();
  }
  if (listener_) listener_(last);
  return true;
}

void Tenure::doubt(const std::string& reason) {
  const std::lock_guard lock(mutex_);
  doubt_ = reason;
}

std::string Tenure::doubt_reason() const {
  const std::lock_guard lock(mutex_);
  return doubt_;
}

}  // namespace canopy::postgres
