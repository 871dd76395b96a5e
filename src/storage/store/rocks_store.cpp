#include "storage/store/rocks_store.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/iterator.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>
#include <rocksdb/write_batch.h>
#include <rocksdb/write_buffer_manager.h>

#include "base/assert.hpp"
#include "base/process.hpp"
#include "io/directories.hpp"
#include "storage/store/damage.hpp"
#include "storage/store/rocks_batch.hpp"
#include "storage/store/rocks_cache_sweeper.hpp"
#include "storage/store/rocks_deletions.hpp"
#include "storage/store/rocks_files.hpp"
#include "storage/store/rocks_format.hpp"
#include "storage/store/rocks_layout.hpp"
#include "storage/store/rocks_reclaimer.hpp"
#include "storage/store/rocks_resumer.hpp"

namespace canopy::store {

using boost::system::error_code;
using boost::system::result;

namespace {

namespace fs = std::filesystem;

// Reads slow down with each range tombstone in the write buffer, until it is flushed.
constexpr std::size_t buffered_range_tombstones_max = 128;
// Without the last flush, the next start only replays more of the log.
constexpr std::chrono::seconds last_flush_time_max{20};

rocksdb::Slice slice(std::string_view bytes) { return {bytes.data(), bytes.size()}; }
std::string_view view(const rocksdb::Slice& bytes) { return {bytes.data(), bytes.size()}; }

rocksdb::BlockBasedTableOptions table_options(const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.block_size = 16 << 10;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  table.format_version = 5;
  // Indices and filters count as memory, too.
  table.cache_index_and_filter_blocks = true;
  table.cache_index_and_filter_blocks_with_high_priority = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  return table;
}

// The write buffers take up to three eighths of the memory, out of the cache's.
// Insert hints would gain nothing: a buffer goes on from its last place by itself.
// Most comparisons of an insert are assertions of Debian's build, which has them.
void bound_memory(rocksdb::Options& options, const RocksOptions& wanted) {
  auto cache = rocksdb::NewLRUCache(wanted.memory_bytes, /*num_shard_bits=*/4,
                                    /*strict_capacity_limit=*/false, /*high_pri_pool_ratio=*/0.3);
  options.write_buffer_size = std::max<std::uint64_t>(wanted.memory_bytes / 8, 64 << 10);
  options.max_write_buffer_number = 3;
  options.write_buffer_manager =
      std::make_shared<rocksdb::WriteBufferManager>(wanted.memory_bytes / 8 * 3, cache);
  options.max_open_files = wanted.open_files_max;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table_options(cache)));
}

// What queues do: most keys are written once and deleted soon. Those that are gone before
// their buffer is flushed leave nothing (erase_put_once): a tombstone each made every flush
// rewrite the whole backlog between the first and the last of them (FIFO with a million
// messages blocked: 40 us of compaction a message, now 4).
void expect_deletes(rocksdb::Options& options) {
  options.table_properties_collector_factories.push_back(compaction_of_deletions());
}

rocksdb::Env* retrying_env() {
  static const auto& env = immortal(rocksdb::NewCompositeEnv(retrying_files()));
  return env.get();
}

// The destructors of RocksDB's statics join its threads, which a child of fork() lacks. They crash
// or hang there and cannot be unregistered, so the child's exit() ends just before them.
rocksdb::Status open_database(const rocksdb::Options& options, const std::string& directory,
                              rocksdb::DB** opened) {
  rocksdb::Status status = rocksdb::DB::Open(options, directory, opened);
  static const HomeProcess first_user;
  [[maybe_unused]] static const int registered = ::on_exit(
      [](int exit_status, void*) {
        if (!first_user.is_parent()) return;
        std::ignore = std::fflush(nullptr);
        std::_Exit(exit_status);
      },
      nullptr);
  return status;
}

rocksdb::Options options_for(const RocksOptions& wanted) {
  rocksdb::Options options;
  options.env = retrying_env();
  bound_memory(options, wanted);
  expect_deletes(options);
  options.max_background_jobs = 2;
  // With a limit on open files, RocksDB opens at most 16 tables at start-up. Doing that in parallel
  // makes ThreadSanitizer report a local static whose guard it cannot see.
  options.max_file_opening_threads = 1;
  options.bytes_per_sync = 1 << 20;
  options.avoid_flush_during_shutdown = true;  // it would wait for a full disk
  options.avoid_unnecessary_blocking_io = true;
  options.delete_obsolete_files_period_micros = 60'000'000;  // retries failed removals
  options.info_log = no_log();
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  options.max_bgerror_resume_count = 0;  // RocksResumer does it
  return options;
}

rocksdb::WriteOptions write_options() {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  return options;
}

class RocksCursor final : public Cursor {
 public:
  // Notes in `problem` why it fails.
  RocksCursor(rocksdb::DB& db, std::string_view first, std::string_view last, std::string& problem)
      : problem_(problem),
        first_(std::max(first, first_user_key)),
        last_(std::max(last, std::string_view(first_))),
        first_slice_(first_),
        last_slice_(last_) {
    rocksdb::ReadOptions options;
    options.iterate_lower_bound = &first_slice_;
    options.iterate_upper_bound = &last_slice_;
    at_.reset(db.NewIterator(options));
    at_->Seek(first_slice_);
  }

  bool valid() const override { return at_->Valid(); }
  std::string_view key() const override { return view(at_->key()); }
  std::string_view value() const override { return view(at_->value()); }
  void next() override { at_->Next(); }
  error_code error() const override {
    if (!at_->status().ok()) problem_ = at_->status().ToString();
    return error_of(at_->status());
  }

 private:
  std::string& problem_;
  const std::string first_;
  const std::string last_;
  const rocksdb::Slice first_slice_;
  const rocksdb::Slice last_slice_;
  std::unique_ptr<rocksdb::Iterator> at_;
};

// Under another name until it is whole: a store without its files is a damaged one.
void make_store(const std::string& directory, rocksdb::Options options, const Owner& owner) {
  std::string unfinished = directory + ".new";
  std::error_code failed;
  fs::remove_all(unfinished, failed);
  if (error_code error = files::make_private_directory(unfinished))
    throw Damage(directory, "cannot be created: " + error.message());
  options.create_if_missing = true;
  options.listeners.clear();
  rocksdb::DB* opened = nullptr;
  rocksdb::Status status = open_database(options, unfinished, &opened);
  std::unique_ptr<rocksdb::DB> db(opened);
  if (status.ok()) status = db->Put(write_options(), slice(owner_key), encode_owner(owner));
  if (status.ok()) status = db->Flush({});
  if (status.ok()) status = db->Close();
  if (!status.ok()) throw Damage(directory, "cannot be created: " + status.ToString());
  db.reset();
  fs::rename(unfinished, directory, failed);
  if (failed) throw Damage(directory, "cannot be created: " + failed.message());
  if (error_code error = files::sync_directory(fs::path(directory).parent_path().string()))
    throw Damage(directory, "cannot be created: " + error.message());
}

rocksdb::Status get_index(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                          std::uint64_t& index) {
  std::string bytes;
  rocksdb::Status status = db.Get(options, slice(applied_key), &bytes);
  index = 0;
  if (status.IsNotFound()) return rocksdb::Status::OK();
  if (!status.ok()) return status;
  std::optional<std::uint64_t> decoded = decode_index(bytes);
  if (!decoded) return rocksdb::Status::Corruption("the applied index is not a number");
  index = *decoded;
  return status;
}

void check_owner(rocksdb::DB& db, const std::string& directory, const Owner& wanted) {
  std::string bytes;
  rocksdb::Status status = db.Get({}, slice(owner_key), &bytes);
  std::optional<Owner> owner = decode_owner(bytes);
  if (!status.ok() || !owner) throw Damage(directory, "has no owner record");
  if (owner->cluster != wanted.cluster)
    throw Damage(directory, "belongs to another cluster, " + owner->cluster.to_string());
  if (owner->node != wanted.node) throw Damage(directory, foreign_files_problem(*owner));
}

}  // namespace

class RocksStore::Listener final : public rocksdb::EventListener {
 public:
  explicit Listener(RocksResumer& resumer) : resumer_(resumer) {}

  std::uint64_t persisted() const { return persisted_.load(std::memory_order_acquire); }
  void reached(std::uint64_t index) {
    std::uint64_t before = persisted();
    while (before < index && !persisted_.compare_exchange_weak(before, index)) {
    }
  }

  // Without its log RocksDB calls what is in files persisted.
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo&) override {
    rocksdb::ReadOptions options;
    options.read_tier = rocksdb::kPersistedTier;
    std::uint64_t index = 0;
    if (get_index(*db, options, index).ok()) reached(index);
    notify();
  }

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) override {
    resumer_.report_error("the store cannot write: " + status->ToString(),
                          reason == rocksdb::BackgroundErrorReason::kCompaction);
    notify();
  }

  // Returns when no write buffer waits for its flush, after an error, or after `time_max`.
  void wait_for_flushes(rocksdb::DB& db, std::chrono::seconds time_max) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, time_max, [&] {
      std::uint64_t buffers = 0;
      db.GetIntProperty(rocksdb::DB::Properties::kNumImmutableMemTable, &buffers);
      return buffers == 0 || resumer_.is_failing();
    });
  }

 private:
  // RocksDB does not hold its own mutex while it calls a listener.
  void notify() {
    const std::lock_guard lock(mutex_);
    changed_.notify_all();
  }

  RocksResumer& resumer_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::atomic<std::uint64_t> persisted_ = 0;
};

RocksStore::RocksStore(const std::string& directory, const RocksOptions& wanted)
    : resumer_(std::make_unique<RocksResumer>(wanted.on_problem)),
      listener_(std::make_shared<Listener>(*resumer_)) {
  rocksdb::Options options = options_for(wanted);
  options.listeners.push_back(listener_);
  if (wanted.use_remote_files) {
    configure_layout(options, 0);
    wanted.use_remote_files(options);
    open(directory, options);
  } else {
    std::error_code failed;
    const fs::space_info disk = fs::space(fs::path(directory).parent_path(), failed);
    configure_layout(options, failed ? 0 : disk.capacity);
    if (!fs::exists(directory, failed) && !failed) make_store(directory, options, wanted.owner);
    if (!fs::exists(directory + "/CURRENT", failed))
      throw Damage(directory + "/CURRENT", "is missing");
    open(directory, options);
    check_owner(*db_, directory, wanted.owner);
  }
  rocksdb::Status status = get_index(*db_, {}, applied_);
  if (!status.ok()) throw Damage(directory, status.ToString());
  listener_->reached(applied_);
  reclaimer_ = std::make_unique<RocksReclaimer>(*db_, RocksReclaimer::Clock::now,
                                                [this] { return resumer_->defers_flush(); });
  resumer_->start(*db_);
}

void RocksStore::open(const std::string& directory, rocksdb::Options options) {
  const auto sweeper = std::make_shared<CacheSweeper>(options);
  options.listeners.push_back(sweeper);
  rocksdb::DB* opened = nullptr;
  rocksdb::Status status = open_database(options, directory, &opened);
  if (!status.ok()) throw Damage(directory, "cannot be opened: " + status.ToString());
  db_.reset(opened);
  sweeper->opened(*db_);
}

// RocksDB's own waits for a flush have no deadline, and only the cancellation ends them.
RocksStore::~RocksStore() {
  RocksStore::flush();
  listener_->wait_for_flushes(*db_, last_flush_time_max);
  rocksdb::CancelAllBackgroundWork(db_.get());
  reclaimer_.reset();
  resumer_->stop();
}

result<std::optional<std::string>> RocksStore::get(std::string_view key) const {
  problem_.clear();
  std::string value;
  rocksdb::Status status = db_->Get({}, slice(key), &value);
  if (status.IsNotFound()) return std::optional<std::string>();
  if (!status.ok()) {
    problem_ = status.ToString();
    return error_of(status);
  }
  return std::optional<std::string>(std::move(value));
}

std::unique_ptr<Cursor> RocksStore::range(std::string_view first, std::string_view last) const {
  problem_.clear();
  return std::make_unique<RocksCursor>(*db_, first, last, problem_);
}

error_code RocksStore::apply(const Batch& batch, std::uint64_t index) {
  CANOPY_ASSERT(index > applied_);
  RocksBatch translated = translate_batch(batch, *db_);
  translated.writes.Put(slice(applied_key), encode_index(index));
  const rocksdb::Status status = db_->Write(write_options(), &translated.writes);
  if (!status.ok()) {
    // The listener does not hear of every error that stops writes.
    if (!resumer_->is_failing())
      resumer_->report_error("the store cannot write: " + status.ToString(), false);
    return error_of(status);
  }
  applied_ = index;
  reclaimer_->note_erasures(batch, translated.range_tombstones > 0);
  range_tombstones_ += translated.range_tombstones;
  if (range_tombstones_ >= buffered_range_tombstones_max) flush();
  return {};
}

bool RocksStore::needs_reopening() const { return resumer_->has_given_up(); }
std::uint64_t RocksStore::working_bytes() const { return bytes_for_next_merge(*db_); }
void RocksStore::set_space_low(bool low) { reclaimer_->set_space_low(low); }

std::uint64_t RocksStore::persisted() const { return listener_->persisted(); }

void RocksStore::flush() {
  range_tombstones_ = 0;
  if (resumer_->defers_flush()) return;
  rocksdb::FlushOptions options;
  options.wait = false;
  options.allow_write_stall = true;  // or it would wait
  db_->Flush(options);
}

}  // namespace canopy::store
