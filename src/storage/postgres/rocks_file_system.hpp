// Presents a FileTable to RocksDB as a file system with a single directory.
#pragma once

#include <memory>

#include <rocksdb/file_system.h>

#include "storage/postgres/file_table.hpp"

namespace canopy::postgres {

// `files` must outlive the result.
std::shared_ptr<rocksdb::FileSystem> make_file_system(FileTable& files);

}  // namespace canopy::postgres
