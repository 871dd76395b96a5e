#include "storage/store/rocks_resumer.hpp"

#include <future>
#include <optional>
#include <utility>

#include <rocksdb/convenience.h>

namespace canopy::store {

namespace {

bool has_neglected_flush(rocksdb::DB& db) {
  using Properties = rocksdb::DB::Properties;
  const auto any = [&db](const std::string& property) {
    std::uint64_t count = 0;
    return db.GetIntProperty(property, &count) && count > 0;
  };
  return any(Properties::kNumImmutableMemTable) && !any(Properties::kNumRunningFlushes) &&
         !any(Properties::kNumRunningCompactions);
}

// Returns nothing if the retry has stalled. The database then does no more background work.
std::optional<rocksdb::Status> resume_unless_stalled(rocksdb::DB& db,
                                                     const std::function<void()>& meanwhile) {
  constexpr std::chrono::milliseconds look_interval{200};
  constexpr int idle_looks_max = 10;
  auto resumed = std::async(std::launch::async, [&db] { return db.Resume(); });
  for (int idle_looks = 0; idle_looks < idle_looks_max;) {
    if (resumed.wait_for(look_interval) == std::future_status::ready) return resumed.get();
    meanwhile();
    idle_looks = has_neglected_flush(db) ? idle_looks + 1 : 0;
  }
  rocksdb::CancelAllBackgroundWork(&db);
  return std::nullopt;
}

}  // namespace

RocksResumer::RocksResumer(std::function<void(const std::string&)> on_problem)
    : on_problem_(std::move(on_problem)) {}

RocksResumer::~RocksResumer() { stop(); }

void RocksResumer::start(rocksdb::DB& db) {
  thread_ = std::thread([this, &db] { run(db); });
}

void RocksResumer::stop() {
  {
    const Lock lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void RocksResumer::report_error(const std::string& problem, bool in_compaction) {
  const Lock lock(mutex_);
  ++errors_;
  failing_ = true;
  compaction_failed_ = compaction_failed_ || in_compaction;
  on_problem_(problem);  // under the lock, so that reports arrive in order
  wake_.notify_one();
}

bool RocksResumer::is_failing() const {
  const Lock lock(mutex_);
  return failing_;
}

bool RocksResumer::defers_flush() {
  const Lock lock(mutex_);
  flush_deferred_ = flush_deferred_ || failing_;
  return failing_;
}

void RocksResumer::run(rocksdb::DB& db) {
  Lock lock(mutex_);
  while (!stopping_ && !given_up_) {
    if (compaction_failed_) {
      back_off_compactions(db, lock);
    } else if (failing_) {
      resume(db, lock);
    } else if (!compactions_paused_) {
      wake_.wait(lock);
    } else if (Clock::now() < compaction_retry_) {
      wake_.wait_until(lock, compaction_retry_);
    } else {
      pause_compactions(db, lock, false);
    }
  }
}

void RocksResumer::resume(rocksdb::DB& db, Lock& lock) {
  if (wake_.wait_for(lock, resume_pause_, [this] { return stopping_; })) return;
  const std::uint64_t errors = errors_;
  // A retry alone writes only the old buffers, even if the newest one has erased their entries.
  request_deferred_flush(db, lock);
  lock.unlock();
  // The retry waits for running compactions, and one that keeps failing never ends by itself.
  const std::optional<rocksdb::Status> status = resume_unless_stalled(db, [&] {
    Lock inner(mutex_);
    if (compaction_failed_) back_off_compactions(db, inner);
  });
  lock.lock();
  given_up_ = !status || status->severity() >= rocksdb::Status::kFatalError || status->IsBusy();
  failing_ = !status || !status->ok() || errors != errors_;
  resume_pause_ = failing_ ? std::min(2 * resume_pause_, resume_pause_max) : resume_pause_min;
  if (failing_) return;
  on_problem_({});
  request_deferred_flush(db, lock);
}

void RocksResumer::request_deferred_flush(rocksdb::DB& db, Lock& lock) {
  if (!std::exchange(flush_deferred_, false)) return;
  lock.unlock();
  rocksdb::FlushOptions options;
  options.wait = false;
  options.allow_write_stall = true;
  db.Flush(options);
  lock.lock();
}

// RocksDB would repeat a compaction that does not fit the disk once a second.
void RocksResumer::back_off_compactions(rocksdb::DB& db, Lock& lock) {
  compaction_failed_ = false;
  compaction_retry_ = Clock::now() + compaction_backoff_.after_failure(Clock::now());
  pause_compactions(db, lock, true);
}

void RocksResumer::pause_compactions(rocksdb::DB& db, Lock& lock, bool paused) {
  if (std::exchange(compactions_paused_, paused) == paused) return;
  lock.unlock();
  // The option takes effect even if RocksDB cannot record it in its options file.
  db.SetOptions({{"disable_auto_compactions", paused ? "true" : "false"}});
  lock.lock();
}

}  // namespace canopy::store
