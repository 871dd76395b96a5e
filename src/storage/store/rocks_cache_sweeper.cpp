#include "storage/store/rocks_cache_sweeper.hpp"

#include <algorithm>
#include <mutex>

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/table.h>
// Since RocksDB 8, this header defines the class Cache.
#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>
#endif

namespace canopy::store {
namespace {

constexpr std::uint64_t swept_bytes_min = std::uint64_t{4} << 20;

// Partitions share a cache.
std::atomic<std::uint64_t> live_bytes_of_process = 0;

std::uint64_t compressed_bytes(rocksdb::DB& db) {
  std::uint64_t bytes = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes);
  return bytes;
}

std::uint64_t uncompressed_bytes(const rocksdb::TableProperties& table) {
  return table.raw_key_size + table.raw_value_size;
}

// EraseUnRefEntries() must not be called on a cache that is in use.
void evict_unused_blocks(rocksdb::Cache& cache) {
  static std::mutex mutex;  // so that no other store takes 0 for the capacity
  const std::lock_guard lock(mutex);
  const std::size_t capacity = cache.GetCapacity();
  cache.SetCapacity(0);
  cache.SetCapacity(capacity);
}

}  // namespace

CacheSweeper::CacheSweeper(const rocksdb::Options& options)
    : cache_(options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>()->block_cache) {}

CacheSweeper::~CacheSweeper() { set_live_bytes(0); }

std::uint64_t CacheSweeper::set_live_bytes(std::uint64_t bytes) {
  return live_bytes_of_process += bytes - live_bytes_.exchange(bytes);
}

void CacheSweeper::opened(rocksdb::DB& db) { set_live_bytes(compressed_bytes(db)); }

void CacheSweeper::OnFlushCompleted(rocksdb::DB* /*db*/, const rocksdb::FlushJobInfo& job) {
  set_live_bytes(live_bytes_ + uncompressed_bytes(job.table_properties));
}

void CacheSweeper::OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& job) {
  if (!job.status.ok()) return;
  const std::uint64_t usage = cache_->GetUsage();
  const std::uint64_t evictable = usage - std::min<std::uint64_t>(usage, cache_->GetPinnedUsage());
  const auto is_stale_with = [&](std::uint64_t live_bytes) {
    return evictable > std::max(set_live_bytes(live_bytes) / 2 * 3, swept_bytes_min);
  };
  // This spares a large store from reading the properties of all its files.
  if (!is_stale_with(compressed_bytes(*db))) return;
  rocksdb::TablePropertiesCollection tables;
  if (!db->GetPropertiesOfAllTables(&tables).ok()) return;
  std::uint64_t live_bytes = 0;
  for (const auto& [name, table] : tables) live_bytes += uncompressed_bytes(*table);
  if (is_stale_with(live_bytes)) evict_unused_blocks(*cache_);
}

}  // namespace canopy::store
