// Translates a Batch into RocksDB's writes.
//
// Each range tombstone in a write buffer slows down later reads, so the translation drops
// erasures of empty ranges and turns short retired ranges into point deletions.
#pragma once

#include <cstddef>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "storage/store/key_value_store.hpp"

namespace canopy::store {

struct RocksBatch {
  rocksdb::WriteBatch writes;
  std::size_t range_tombstones = 0;
};

// Reads from `db`, so the result must be the next write to it.
RocksBatch translate_batch(const Batch& batch, rocksdb::DB& db);

}  // namespace canopy::store
