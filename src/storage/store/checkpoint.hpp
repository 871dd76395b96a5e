// A consistent copy of an open store, laid out as a data directory (recovery.hpp).
#pragma once

#include <string>

#include "storage/store/key_value_store.hpp"

namespace canopy::store {

// Writes DIRECTORY/store, whose table files are hard links where possible, and an empty
// DIRECTORY/log that continues after the last applied command.
//
// Call it on the store's thread, which it blocks while the write buffers are flushed. Throws
// std::runtime_error, also if `store` is null or not a RocksStore.
void write_checkpoint(KeyValueStore* store, const std::string& directory);

}  // namespace canopy::store
