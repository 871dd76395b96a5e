// Opens the log and the RocksDB store of a partition in PostgreSQL.
#pragma once

#include "storage/postgres/file_table.hpp"
#include "storage/store/recovery.hpp"

namespace rocksdb {
class Cache;
class Env;
}  // namespace rocksdb

namespace canopy::postgres {

// One budget for the write buffers and cached blocks of all partitions of a gateway.
struct StoreMemory {
  explicit StoreMemory(std::uint64_t bytes);
  std::shared_ptr<rocksdb::Cache> cache;
};

// Must outlive what it opens. Functions throw store::Damage.
class PartitionStore {
 public:
  PartitionStore(PartitionOwnership& ownership, StoreMemory memory);
  ~PartitionStore();

  store::Opened open(store::RocksOptions options, store::LogEvents& events, store::Post post);

 private:
  void configure(rocksdb::Options& options) const;

  PartitionOwnership& ownership_;
  const StoreMemory memory_;
  FileTable files_;
  std::unique_ptr<rocksdb::Env> env_;
};

}  // namespace canopy::postgres
