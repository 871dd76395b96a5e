#include "storage/store/rocks_resumer.hpp"

#include <utility>

namespace canopy::store {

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

void RocksResumer::run(rocksdb::DB& db) {
  Lock lock(mutex_);
  while (!stopping_ && !given_up_) {
    if (std::exchange(compaction_failed_, false)) {
      // RocksDB would repeat a compaction that does not fit the disk once a second.
      compaction_retry_ = Clock::now() + compaction_backoff_.after_failure(Clock::now());
      pause_compactions(db, lock, true);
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
  lock.unlock();
  const rocksdb::Status status = db.Resume();
  lock.lock();
  given_up_ = status.severity() >= rocksdb::Status::kFatalError || status.IsBusy();
  failing_ = !status.ok() || errors != errors_;
  resume_pause_ = failing_ ? std::min(2 * resume_pause_, resume_pause_max) : resume_pause_min;
  if (!failing_) on_problem_({});
}

void RocksResumer::pause_compactions(rocksdb::DB& db, Lock& lock, bool paused) {
  if (std::exchange(compactions_paused_, paused) == paused) return;
  lock.unlock();
  // The option takes effect even if RocksDB cannot record it in its options file.
  db.SetOptions({{"disable_auto_compactions", paused ? "true" : "false"}});
  lock.lock();
}

}  // namespace canopy::store
