#include "gateway/bridges/backlog_mark.hpp"

#include <filesystem>
#include <stdexcept>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include "base/user_file.hpp"
#include "io/directories.hpp"
#include "io/durable_file.hpp"
#include "io/log.hpp"

namespace canopy::detail {
namespace {

constexpr const char* backlog_file = "bridge-backlog";

// Returns an empty line if the file cannot be read.
std::string first_line_of(const std::string& path) {
  try {
    const std::string text = read_file(path, 1024);
    return text.substr(0, text.find('\n'));
  } catch (const std::runtime_error&) {
    return {};
  }
}

std::string mark_text(bool is_set) {
  return (is_set ? "1 " : "0 ") + first_line_of("/proc/sys/kernel/random/boot_id");
}

}  // namespace

BacklogMark::BacklogMark(std::string directory) : directory_(std::move(directory)) {
  if (directory_.empty()) return;
  const std::string path = directory_ + "/" + backlog_file;
  std::error_code ignored;
  is_set_ = was_set_ =
      std::filesystem::exists(path, ignored) && first_line_of(path) != mark_text(false);
  boost::system::error_code error =
      node::replace_file(directory_, backlog_file, mark_text(is_set_) + "\n");
  // On a full disk, the file of an earlier run can still be changed in place.
  file_ = ::open(path.c_str(), O_WRONLY | O_CLOEXEC);
  if (file_ >= 0) return;
  if (!error) error = node::last_error();
  log::warn("cannot write {}: {}; bridges may not report what a crash loses", path,
            error.message());
}

BacklogMark::~BacklogMark() {
  if (file_ >= 0) ::close(file_);
}

void BacklogMark::finish() {
  const std::lock_guard lock(mutex_);
  if (file_ < 0) return;
  ::close(std::exchange(file_, -1));
  if (is_set_) return;
  ::unlink((directory_ + "/" + backlog_file).c_str());
  files::sync_directory(directory_);
}

void BacklogMark::keep_set() {
  const std::lock_guard lock(mutex_);
  ++holds_;
  write_flag(true);
}

void BacklogMark::write_flag(bool is_set) {
  if (is_set != is_set_ && file_ >= 0 && ::pwrite(file_, is_set ? "1" : "0", 1, 0) == 1)
    is_set_ = is_set;
}

void BacklogMark::Hold::activate() {
  const std::lock_guard lock(mark_->mutex_);
  if (std::exchange(is_active_, true)) return;
  ++mark_->holds_;
  mark_->write_flag(true);
}

BacklogMark::Hold::~Hold() {
  const std::lock_guard lock(mark_->mutex_);
  if (is_active_) --mark_->holds_;
  if (mark_->holds_ == 0) mark_->write_flag(false);
}

}  // namespace canopy::detail
