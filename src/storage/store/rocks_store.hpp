// The store on RocksDB, in a directory of its own.
//
// RocksDB's own log is off: what a batch wrote survives when its write buffer has
// been flushed to a file, which happens when the buffer is full, or after flush().
// The index of the batch is written with it, so what a flush leaves is always the
// state after some batch.
//
// apply() blocks when RocksDB cannot keep up. It fails when the disk does, once the
// write buffers are full, until the disk works again; reads are served meanwhile.
// One thread; in the background there are RocksDB's, the resumer's and the reclaimer's.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "storage/store/key_value_store.hpp"
#include "storage/store/owner.hpp"

namespace rocksdb {
class DB;
class Status;
struct Options;
}  // namespace rocksdb

namespace canopy::store {

class RocksReclaimer;
class RocksResumer;

struct RocksOptions {
  Owner owner;
  std::uint64_t memory_bytes = 256 << 20;  // write buffers, cached blocks, indices and filters
  int open_files_max = 256;
  // Told, on any thread, why the background work fails; an empty text: it works again.
  std::function<void(const std::string& problem)> on_problem = [](const std::string&) {};
  // If set, the files are not on this machine: the function supplies their Env, and the caller
  // ensures that they are this store's.
  std::function<void(rocksdb::Options& options)> use_remote_files = {};
};

class RocksStore final : public KeyValueStore {
 public:
  // Makes the store if the directory is not there. Throws Damage if it cannot be
  // read, lacks files, or is another owner's or in use.
  RocksStore(const std::string& directory, const RocksOptions& options);
  RocksStore(const RocksStore&) = delete;
  RocksStore& operator=(const RocksStore&) = delete;
  // Flushes, so that the next start has little to apply again.
  ~RocksStore() override;

  boost::system::result<std::optional<std::string>> get(std::string_view key) const override;
  std::unique_ptr<Cursor> range(std::string_view first, std::string_view last) const override;

  boost::system::error_code apply(const Batch& batch, std::uint64_t index) override;
  std::uint64_t applied() const override { return applied_; }
  std::uint64_t persisted() const override;
  std::string problem() const override { return problem_; }
  void flush() override;
  bool needs_reopening() const override;
  std::uint64_t working_bytes() const override;
  void set_space_low(bool low) override;

 private:
  class Listener;
  friend void write_checkpoint(KeyValueStore* store, const std::string& directory);

  void open(const std::string& directory, rocksdb::Options options);

  std::unique_ptr<RocksResumer> resumer_;
  std::shared_ptr<Listener> listener_;
  std::unique_ptr<rocksdb::DB> db_;
  std::unique_ptr<RocksReclaimer> reclaimer_;
  std::size_t range_tombstones_ = 0;  // written since the last call of flush()
  std::uint64_t applied_ = 0;
  mutable std::string problem_;
};

}  // namespace canopy::store
