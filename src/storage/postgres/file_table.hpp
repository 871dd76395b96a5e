// The files of a partition's store, kept in the database as immutable chunks. Only the owner
// writes them, so their names and sizes are cached. Calls block while the database is away, and
// fail if it is full or the ownership has ended. Thread-safe; each file has one writer.
#pragma once

#include "storage/postgres/partition_ownership.hpp"

namespace canopy::postgres {

class FileTable {
 public:
  static constexpr std::size_t chunk_bytes_max = std::size_t{1} << 20;

  struct File {
    std::uint64_t id = 0;  // the claim's epoch and a counter, so never used twice
    std::uint64_t size = 0;
    // RocksDB reads its OPTIONS files only to verify them, so they stay in memory.
    std::shared_ptr<std::string> transient;
  };

  // Throws store::Damage.
  explicit FileTable(PartitionOwnership& ownership);

  std::optional<File> find(const std::string& name) const;
  std::vector<std::string> names() const;

  // An empty file is not stored.
  bool create(const std::string& name);
  bool append(const std::string& name, std::string_view chunk);
  bool remove(const std::string& name);
  bool rename(const std::string& from, const std::string& to);
  // The range must lie within the file.
  bool read(const File& file, std::uint64_t offset, std::size_t size, char* out) const;

 private:
  PartitionOwnership& ownership_;
  mutable std::mutex mutex_;
  std::map<std::string, File> files_;
  std::uint64_t last_id_;
};

}  // namespace canopy::postgres
