// Sizes and divides RocksDB's files so that no compaction needs much free space.
//
// Every flushed file spans most of the key space, so it is merged with all of level 1, which
// is therefore kept small. That merge splits its output by table and queue. A backlog's files
// then overlap nothing below them, and move to deeper levels without being rewritten.
#pragma once

#include <cstdint>

#include <rocksdb/db.h>
#include <rocksdb/options.h>

namespace canopy::store {

// `disk_bytes` is the capacity of the file system, or 0 if it is unknown.
void configure_layout(rocksdb::Options& options, std::uint64_t disk_bytes);

// The space needed to flush the write buffers and merge level 0 into level 1.
std::uint64_t bytes_for_next_merge(rocksdb::DB& db);

}  // namespace canopy::store
