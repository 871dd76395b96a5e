#include "storage/store/checkpoint.hpp"

#include <memory>
#include <stdexcept>

#include <rocksdb/db.h>
#include <rocksdb/utilities/checkpoint.h>

#include "io/directories.hpp"
#include "io/durable_file.hpp"
#include "storage/store/damage.hpp"
#include "storage/store/recovery.hpp"
#include "storage/store/rocks_format.hpp"
#include "storage/store/rocks_resumer.hpp"
#include "storage/store/segment_format.hpp"

namespace canopy::store {
namespace {

void write_empty_log(const std::string& directory, const SegmentHeader& header) {
  if (const auto error = files::make_private_directory(directory))
    throw Damage(directory, "cannot be created: " + error.message());
  const std::string segment = directory + "/" + segment_name(header.number);
  if (const auto error = node::write_file(segment, encode(header)))
    throw Damage(directory, "cannot be written: " + error.message());
}

}  // namespace

void write_checkpoint(KeyValueStore* store, const std::string& directory) {
  auto* const rocks = dynamic_cast<RocksStore*>(store);
  if (!rocks)
    throw std::runtime_error(
        "no embedded queue store is open: back up an external database with its own tools");
  if (rocks->resumer_->is_failing())
    throw std::runtime_error("the queue store cannot write to its disk: see the daemon's log");
  const auto record = rocks->get(owner_key);
  const auto owner = record && *record ? decode_owner(**record) : std::nullopt;
  if (!owner) throw std::runtime_error("the queue store cannot be read: " + rocks->problem());
  write_empty_log(log_directory(directory), {1, rocks->applied() + 1, *owner});

  rocksdb::Checkpoint* created = nullptr;
  rocksdb::Status status = rocksdb::Checkpoint::Create(rocks->db_.get(), &created);
  const std::unique_ptr<rocksdb::Checkpoint> checkpoint(created);
  if (status.ok()) status = checkpoint->CreateCheckpoint(store_directory(directory));
  if (!status.ok()) throw Damage(directory, status.ToString());
}

}  // namespace canopy::store
