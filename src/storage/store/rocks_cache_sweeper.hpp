// Frees the cached blocks of files that compactions have deleted.
//
// RocksDB keeps them until the cache is full, and cannot evict by file. So the whole cache is
// emptied once it holds half as much again as all stores of the process contain. Loading the live
// blocks again then costs less than filling the cache did. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include <rocksdb/listener.h>
#include <rocksdb/options.h>

namespace canopy::store {

class CacheSweeper final : public rocksdb::EventListener {
 public:
  explicit CacheSweeper(const rocksdb::Options& options);
  CacheSweeper(const CacheSweeper&) = delete;
  CacheSweeper& operator=(const CacheSweeper&) = delete;
  ~CacheSweeper() override;

  // Call once the store is open, so that the others count its data.
  void opened(rocksdb::DB& db);

  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& job) override;
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& job) override;

 private:
  // Returns the sum of all stores.
  std::uint64_t set_live_bytes(std::uint64_t bytes);

  const std::shared_ptr<rocksdb::Cache> cache_;
  std::atomic<std::uint64_t> live_bytes_ = 0;
};

}  // namespace canopy::store
