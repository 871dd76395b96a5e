// Writes the files of a backup, private to their owner. Unless finish() has succeeded, the
// destructor removes what was written. Every function throws Failure.
#pragma once

#include <filesystem>
#include <string_view>
#include <vector>

namespace canopy::tools {

class BackupWriter {
 public:
  // The directory must be empty or missing.
  explicit BackupWriter(std::filesystem::path directory);
  ~BackupWriter();
  BackupWriter(const BackupWriter&) = delete;
  BackupWriter& operator=(const BackupWriter&) = delete;

  // A file is on disk before the next one is created.
  void append(const std::filesystem::path& name, std::string_view bytes);
  void finish();

  std::size_t file_count() const noexcept { return file_count_; }

 private:
  void make_directory(const std::filesystem::path& path);
  void open_file(const std::filesystem::path& name);
  void close_file();

  std::filesystem::path directory_;
  std::vector<std::filesystem::path> created_;  // in order; the open file is last
  int file_ = -1;
  std::size_t file_count_ = 0;
};

}  // namespace canopy::tools
