#include "store/rocks_layout.hpp"

#include <algorithm>
#include <memory>

#include <rocksdb/sst_partitioner.h>

#include "store/rocks_format.hpp"

namespace canopy::store {
namespace {

constexpr std::uint64_t table_bytes_min = std::uint64_t{1} << 20;
constexpr std::uint64_t table_bytes_max = std::uint64_t{32} << 20;
constexpr std::uint64_t tables_per_disk_min = 128;
constexpr std::uint64_t tables_per_compaction = 8;

class FamilyPartitioner final : public rocksdb::SstPartitioner {
 public:
  const char* Name() const override { return "canopy.FamilyPartitioner"; }

  // Small queues share a file, so that their number does not decide the number of files.
  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& request) override {
    const std::size_t shared = request.prev_user_key->difference_offset(*request.current_user_key);
    const bool same_key = *request.prev_user_key == *request.current_user_key;
    const bool large = request.current_output_file_size >= table_bytes_min;
    const bool split = !same_key && shared < (large ? key_family_bytes : 1);
    return split ? rocksdb::kRequired : rocksdb::kNotRequired;
  }

  bool CanDoTrivialMove(const rocksdb::Slice& smallest, const rocksdb::Slice& largest) override {
    return smallest.difference_offset(largest) > 0;
  }
};

class FamilyPartitionerFactory final : public rocksdb::SstPartitionerFactory {
 public:
  const char* Name() const override { return "canopy.FamilyPartitionerFactory"; }

  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context& /*context*/) const override {
    return std::make_unique<FamilyPartitioner>();
  }
};

}  // namespace

void configure_layout(rocksdb::Options& options, std::uint64_t disk_bytes) {
  std::uint64_t table_bytes = table_bytes_max;
  if (disk_bytes != 0) {
    const std::uint64_t share = std::max(disk_bytes / tables_per_disk_min, table_bytes_min);
    table_bytes = std::min(table_bytes, share);
    options.write_buffer_size = std::min<std::uint64_t>(options.write_buffer_size, 2 * share);
  }
  options.target_file_size_base = table_bytes;
  options.max_compaction_bytes = tables_per_compaction * table_bytes;
  options.level_compaction_dynamic_level_bytes = false;
  options.max_bytes_for_level_base = table_bytes;
  options.sst_partitioner_factory = std::make_shared<FamilyPartitionerFactory>();
  // A file moves between levels unchanged only if both use the same compression.
  options.compression = rocksdb::kLZ4Compression;
}

std::uint64_t bytes_for_next_merge(rocksdb::DB& db) {
  std::uint64_t buffered = 0;
  db.GetIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &buffered);
  rocksdb::ColumnFamilyMetaData files;
  db.GetColumnFamilyMetaData(&files);
  return 2 * buffered + files.levels[0].size + files.levels[1].size;
}

}  // namespace canopy::store
