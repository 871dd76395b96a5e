#include "storage/postgres/partition_store.hpp"

#include <algorithm>

#include <rocksdb/cache.h>
#include <rocksdb/env.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>
#include <rocksdb/write_buffer_manager.h>
// Since RocksDB 8, this header defines the class Cache.
#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>
#endif

#include "storage/postgres/partition_log.hpp"
#include "storage/postgres/rocks_file_system.hpp"
#include "storage/store/damage.hpp"

namespace canopy::postgres {

namespace {

std::atomic<int> open_stores = 0;

// ThreadSanitizer cannot see the guards of local statics in the prebuilt RocksDB, and would report
// partitions that open at the same time. Writing one table beforehand initialises those statics.
void initialize_rocksdb_statics() {
#ifdef __SANITIZE_THREAD__
  const std::unique_ptr<rocksdb::Env> memory(rocksdb::NewMemEnv(rocksdb::Env::Default()));
  store::RocksOptions options;
  options.use_remote_files = [&memory](rocksdb::Options& rocks) {
    rocks.env = memory.get();
    rocks.create_if_missing = true;
  };
  store::RocksStore("scratch", options).apply({}, 1);
#endif
}

}  // namespace

StoreMemory::StoreMemory(std::uint64_t bytes) : cache(rocksdb::NewLRUCache(bytes, 4, false, 0.3)) {
  initialize_rocksdb_statics();
}

PartitionStore::PartitionStore(PartitionOwnership& ownership, StoreMemory memory)
    : ownership_(ownership),
      memory_(std::move(memory)),
      files_(ownership),
      env_(rocksdb::NewCompositeEnv(make_file_system(files_))) {
  // RocksDB's threads serve the whole process. A store whose pool is away blocks one of each
  // kind, which must not hold up the other stores.
  const int threads = ++open_stores + 1;
  env_->IncBackgroundThreadsIfNeeded(threads, rocksdb::Env::LOW);
  env_->IncBackgroundThreadsIfNeeded(threads, rocksdb::Env::HIGH);
}

PartitionStore::~PartitionStore() { --open_stores; }

void PartitionStore::configure(rocksdb::Options& options) const {
  options.env = env_.get();
  options.create_if_missing = true;

  auto table = *options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
  table.block_cache = memory_.cache;
  table.block_size = 64 << 10;  // every miss costs a round trip
  table.initial_auto_readahead_size = 128 << 10;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  options.write_buffer_size =
      std::clamp<std::size_t>(memory_.cache->GetCapacity() / 16, 1 << 20, 16 << 20);
  options.write_buffer_manager = std::make_shared<rocksdb::WriteBufferManager>(0, memory_.cache);
  options.compaction_readahead_size = FileTable::chunk_bytes_max;
  options.writable_file_max_buffer_size = 64 << 10;  // the file system collects whole chunks

  // The time of a takeover must not grow with the backlog.
  options.max_open_files = 10'000;
  options.max_file_opening_threads = 2;
  options.skip_stats_update_on_db_open = true;
  options.max_manifest_file_size = 1 << 20;
}

store::Opened PartitionStore::open(store::RocksOptions options, store::LogEvents& events,
                                   store::Post post) {
  if (ownership_.claim().last > 0 && !files_.find("CURRENT"))
    throw store::Damage("canopy.file", "lacks the file CURRENT");
  // A store that cannot flush to a full database keeps trying. It must take deletes meanwhile.
  options.on_problem = [&room = ownership_.room(),
                        report = options.on_problem](const auto& problem) {
    report(room.is_short() ? std::string() : problem);
  };
  options.use_remote_files = [this](rocksdb::Options& rocks) { configure(rocks); };
  return {std::make_unique<store::RocksStore>("canopy.file", options),
          std::make_unique<PartitionLog>(ownership_, events, std::move(post))};
}

}  // namespace canopy::postgres
