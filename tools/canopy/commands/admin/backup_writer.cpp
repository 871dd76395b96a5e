#include "canopy/commands/admin/backup_writer.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "canopy/failure.hpp"
#include "io/directories.hpp"

namespace canopy::tools {

namespace fs = std::filesystem;

namespace {

[[noreturn]] void fail_to_write(const fs::path& path, int error) {
  throw Failure(fmt::format("cannot write {}: {}", path.string(), std::strerror(error)));
}

}  // namespace

BackupWriter::BackupWriter(fs::path directory) : directory_(std::move(directory)) {
  std::error_code error;
  if (fs::exists(directory_, error)) {
    // The root of an empty volume has lost+found.
    for (const auto& entry : fs::directory_iterator(directory_, error))
      if (entry.path().filename() != "lost+found")
        throw Failure(directory_.string() + " is not empty: give a new or empty directory");
  }
  if (error) fail_to_write(directory_, error.value());
  make_directory(directory_);
}

BackupWriter::~BackupWriter() {
  if (file_ >= 0) ::close(file_);
  std::error_code ignored;
  for (; !created_.empty(); created_.pop_back()) fs::remove(created_.back(), ignored);
}

void BackupWriter::append(const fs::path& name, std::string_view bytes) {
  if (file_ < 0 || created_.back() != directory_ / name) open_file(name);
  while (!bytes.empty()) {
    const ssize_t written = ::write(file_, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) fail_to_write(created_.back(), errno);
    if (written > 0) bytes.remove_prefix(static_cast<std::size_t>(written));
  }
}

void BackupWriter::finish() {
  close_file();
  created_.clear();
}

void BackupWriter::make_directory(const fs::path& path) {
  std::error_code ignored;
  if (fs::exists(fs::symlink_status(path, ignored))) return;
  if (const auto error = files::make_private_directory(path)) fail_to_write(path, error.value());
  created_.push_back(path);
}

void BackupWriter::open_file(const fs::path& name) {
  close_file();
  if (name.is_absolute() || std::find(name.begin(), name.end(), "..") != name.end())
    throw Failure("the daemon sent an invalid file name: " + name.string());
  const fs::path path = directory_ / name;
  make_directory(path.parent_path());
  file_ = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (file_ < 0) fail_to_write(path, errno);
  created_.push_back(path);
  ++file_count_;
}

void BackupWriter::close_file() {
  if (file_ < 0) return;
  const fs::path& path = created_.back();
  if (::fsync(file_) != 0 || ::close(std::exchange(file_, -1)) != 0) fail_to_write(path, errno);
  if (const auto error = files::sync_directory(path.parent_path()))
    fail_to_write(path, error.value());
}

}  // namespace canopy::tools
