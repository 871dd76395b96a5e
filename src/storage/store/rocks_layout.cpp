#include "storage/store/rocks_layout.hpp"

#include <algorithm>
#include <memory>
#include <mutex>
#include <set>
#include <utility>

#include <rocksdb/sst_partitioner.h>

#include "storage/store/rocks_format.hpp"

namespace canopy::store {
namespace {

constexpr std::uint64_t table_bytes_min = std::uint64_t{1} << 20;
constexpr std::uint64_t table_bytes_max = std::uint64_t{32} << 20;
constexpr std::uint64_t tables_per_disk_min = 128;
constexpr std::uint64_t tables_per_compaction = 8;

// The records of an extension (table 'e') have tables of their own, named by their first byte.
std::string_view family_of(const rocksdb::Slice& key) {
  return key.ToStringView().substr(0, key_family_bytes + (key.starts_with("e") ? 1 : 0));
}

// The families that have filled a file in earlier compactions. Thread-safe.
class LargeFamilies {
 public:
  bool contains(std::string_view family) const {
    const std::lock_guard lock(mutex_);
    return families_.contains(family);
  }

  void add(std::string_view family) {
    const std::lock_guard lock(mutex_);
    if (families_.size() > families_max) families_.clear();
    families_.emplace(family);
  }

 private:
  static constexpr std::size_t families_max = 256;

  mutable std::mutex mutex_;
  std::set<std::string, std::less<>> families_;
};

class FamilyPartitioner final : public rocksdb::SstPartitioner {
 public:
  explicit FamilyPartitioner(LargeFamilies& large) : large_(large) {}
  const char* Name() const override { return "canopy.FamilyPartitioner"; }

  // Small queues share a file, so that their number does not decide the number of files. A large
  // family starts its own: a file that began before it would overlap all of its older keys.
  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& request) override {
    const std::string_view previous = family_of(*request.prev_user_key);
    const std::string_view family = family_of(*request.current_user_key);
    const std::uint64_t size = request.current_output_file_size;
    if (family == previous) {
      if (size >= family_start_ + table_bytes_min && !std::exchange(reported_, true))
        large_.add(family);
      return rocksdb::kNotRequired;
    }
    const bool split = size >= table_bytes_min || previous.substr(0, 1) != family.substr(0, 1) ||
                       large_.contains(family);
    family_start_ = split ? 0 : size;
    reported_ = false;
    return split ? rocksdb::kRequired : rocksdb::kNotRequired;
  }

  bool CanDoTrivialMove(const rocksdb::Slice& smallest, const rocksdb::Slice& largest) override {
    return smallest.difference_offset(largest) > 0;
  }

 private:
  LargeFamilies& large_;
  std::uint64_t family_start_ = 0;  // in the current file
  bool reported_ = false;
};

class FamilyPartitionerFactory final : public rocksdb::SstPartitionerFactory {
 public:
  const char* Name() const override { return "canopy.FamilyPartitionerFactory"; }

  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context& /*context*/) const override {
    return std::make_unique<FamilyPartitioner>(large_);
  }

 private:
  mutable LargeFamilies large_;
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
