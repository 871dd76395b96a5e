// Returns the disk space of erased entries.
//
// RocksDB frees space only when a compaction joins an entry with its tombstone, and only new
// writes trigger compactions. The reclaimer's thread looks for files whose key range is mostly
// erased, and compacts these ranges one at a time, which needs little free space. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>

#include <rocksdb/db.h>

#include "storage/store/erased_ranges.hpp"
#include "storage/store/key_value_store.hpp"

namespace canopy::store {

class RocksReclaimer {
 public:
  using Clock = std::chrono::steady_clock;
  using Stopwatch = std::function<Clock::time_point()>;

  // The database must outlive the reclaimer, whose destructor cancels a running compaction.
  // `stopwatch` times the searches. For `defers_flush`, see RocksResumer.
  explicit RocksReclaimer(rocksdb::DB& db, Stopwatch stopwatch = Clock::now,
                          std::function<bool()> defers_flush = {});
  ~RocksReclaimer();
  RocksReclaimer(const RocksReclaimer&) = delete;
  RocksReclaimer& operator=(const RocksReclaimer&) = delete;

  // Records the erasures of a batch that the database has accepted.
  void note_erasures(const Batch& batch, bool has_range_tombstones);
  void set_space_low(bool low);

 private:
  struct PassResult {
    bool failed = false;
    Clock::duration fruitless{};  // time spent reading ranges that were not worth compacting
  };

  void run();
  Clock::time_point next_pass() const;
  PassResult reclaim(const ErasedRanges& erased, bool space_low);
  bool flush();
  bool is_worth_compacting(const rocksdb::SstFileMetaData& file, bool space_low);

  rocksdb::DB& db_;
  const Stopwatch stopwatch_;
  const std::function<bool()> defers_flush_;
  std::mutex mutex_;
  std::condition_variable wake_;
  std::atomic<bool> stopping_ = false;
  ErasedRanges erased_;  // since the last pass began
  bool space_low_ = false;
  bool had_shortage_ = false;  // since the last pass began
  Clock::time_point last_erasure_;
  Clock::time_point deadline_;  // for the next pass, even if erasures continue
  Clock::time_point last_pass_end_;
  Clock::duration last_fruitless_{};
  std::thread thread_;
};

}  // namespace canopy::store
