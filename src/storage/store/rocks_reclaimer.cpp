#include "storage/store/rocks_reclaimer.hpp"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

namespace canopy::store {
namespace {

constexpr std::chrono::seconds reclaim_delay{1};
constexpr std::chrono::seconds reclaim_delay_max{30};
constexpr std::chrono::seconds reclaim_retry_pause{4};
// With ample space, fruitless reading takes about a twentieth of one core at most.
constexpr int rest_per_fruitless_time = 20;
constexpr std::uint64_t reclaim_bytes_min = std::uint64_t{256} << 10;
constexpr std::uint64_t live_bytes_max = std::uint64_t{64} << 20;

void add_all_keys(ErasedRanges& ranges) { ranges.add("", "\xff"); }

}  // namespace

RocksReclaimer::RocksReclaimer(rocksdb::DB& db, Stopwatch stopwatch,
                               std::function<bool()> defers_flush)
    : db_(db),
      stopwatch_(std::move(stopwatch)),
      defers_flush_(std::move(defers_flush)),
      thread_([this] { run(); }) {}

RocksReclaimer::~RocksReclaimer() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  db_.DisableManualCompaction();
  thread_.join();
}

void RocksReclaimer::note_erasures(const Batch& batch, bool has_range_tombstones) {
  const Clock::time_point now = Clock::now();
  const std::lock_guard lock(mutex_);
  const bool was_idle = erased_.empty();
  for (const Batch::Write& write : batch.writes()) {
    if (write.kind == Batch::Kind::put) continue;
    erased_.add(write.key, write.kind == Batch::Kind::erase_range ? write.value : write.key);
    last_erasure_ = now;
  }
  if (was_idle) deadline_ = now + reclaim_delay_max;
  if (has_range_tombstones) deadline_ = std::min(deadline_, now + reclaim_delay);
  if (was_idle && !erased_.empty()) wake_.notify_one();
}

void RocksReclaimer::set_space_low(bool low) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(space_low_, low) || !low) return;
  // This also finds what earlier passes left, and what was erased before a restart.
  add_all_keys(erased_);
  had_shortage_ = true;
  wake_.notify_one();
}

RocksReclaimer::Clock::time_point RocksReclaimer::next_pass() const {
  if (space_low_) return last_pass_end_ + reclaim_delay;
  return std::max(std::min(last_erasure_ + reclaim_delay, deadline_),
                  last_pass_end_ + rest_per_fruitless_time * last_fruitless_);
}

void RocksReclaimer::run() {
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    if (erased_.empty()) {
      wake_.wait(lock);
    } else if (Clock::now() < next_pass()) {
      wake_.wait_until(lock, next_pass());
    } else {
      const ErasedRanges erased = std::exchange(erased_, {});
      const bool space_low = space_low_;
      // Resting after a search of all keys would delay the purge that often follows a shortage.
      const bool rests = !std::exchange(had_shortage_, false) && !space_low;
      lock.unlock();
      const PassResult pass = reclaim(erased, space_low);
      lock.lock();
      last_pass_end_ = Clock::now();
      last_fruitless_ = rests ? pass.fruitless : Clock::duration();
      if (pass.failed) {
        add_all_keys(erased_);
        wake_.wait_for(lock, reclaim_retry_pause, [this] { return stopping_.load(); });
      }
    }
  }
}

bool RocksReclaimer::flush() {
  if (defers_flush_ && defers_flush_()) return false;
  rocksdb::FlushOptions options;
  options.allow_write_stall = true;
  return db_.Flush(options).ok();
}

RocksReclaimer::PassResult RocksReclaimer::reclaim(const ErasedRanges& erased, bool space_low) {
  // A flush lets the log be cut, and releases the space reserved for the write buffers.
  if (space_low && !flush()) return {.failed = true};
  bool flushed = space_low;

  rocksdb::CompactRangeOptions compact;
  compact.exclusive_manual_compaction = false;
  compact.allow_write_stall = true;
  std::vector<rocksdb::LiveFileMetaData> files;
  db_.GetLiveFilesMetaData(&files);
  // Files of deep levels have the narrowest ranges.
  std::ranges::stable_sort(files, std::greater(), &rocksdb::LiveFileMetaData::level);
  PassResult pass;
  for (const rocksdb::LiveFileMetaData& file : files) {
    if (stopping_ || pass.failed) break;
    if (file.size < reclaim_bytes_min || !erased.overlaps(file.smallestkey, file.largestkey))
      continue;
    const Clock::time_point start = stopwatch_();
    if (!is_worth_compacting(file, space_low)) {
      pass.fruitless += stopwatch_() - start;
      continue;
    }
    if (!std::exchange(flushed, true) && !flush()) return {.failed = true};
    const rocksdb::Slice first(file.smallestkey);
    const rocksdb::Slice last(file.largestkey);
    pass.failed = !db_.CompactRange(compact, &first, &last).ok();
  }
  return pass;
}

// Compares the live entries in the file's range with the space that the range takes on disk.
bool RocksReclaimer::is_worth_compacting(const rocksdb::SstFileMetaData& file, bool space_low) {
  const std::string end = file.largestkey + '\0';
  const rocksdb::Range range(file.smallestkey, end);
  std::uint64_t stored = 0;
  db_.GetApproximateSizes(&range, 1, &stored);
  if (stored < file.size / 2) return false;  // the range has been compacted in the meantime
  const std::uint64_t limit = std::min(space_low ? stored / 4 * 3 : stored / 2, live_bytes_max);

  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &range.limit;
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> entry(db_.NewIterator(options));
  std::uint64_t live = 0;
  for (entry->Seek(range.start); entry->Valid() && live < limit; entry->Next())
    live += entry->key().size() + entry->value().size();
  // After a read error the compaction either succeeds or reports the error.
  return live < limit;
}

}  // namespace canopy::store
