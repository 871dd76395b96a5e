#include "clients/control/backup_source.hpp"

#include <algorithm>
#include <cstdio>
#include <memory>
#include <stdexcept>
#include <utility>

#include "clients/control/backup_files.hpp"
#include "clients/control/control_values.hpp"
#include "io/durable_file.hpp"

namespace canopy::node {

namespace fs = std::filesystem;

namespace {

constexpr std::uint64_t backup_chunk_bytes = std::uint64_t{1} << 20;

}  // namespace

BackupSource::BackupSource(fs::path data, fs::path staging, std::future<void> checkpoint,
                           std::string omission)
    : data_(std::move(data)),
      staging_(std::move(staging)),
      checkpoint_(std::move(checkpoint)),
      omission_(std::move(omission)) {}

BackupSource::~BackupSource() {
  std::error_code ignored;  // the next start removes what is left
  fs::remove_all(staging_, ignored);
}

control::AnswerEnvelope BackupSource::next() {
  try {
    if (!std::exchange(prepared_, true)) prepare();
    return read_chunk();
  } catch (const std::exception& error) {
    remaining_.clear();
    return control::make_answer(failure_answer(errc::unavailable, error.what()));
  }
}

void BackupSource::prepare() {
  if (checkpoint_.valid()) {
    checkpoint_.get();
    for (const char* folder : {"log", "store"})
      for (const auto& file : fs::directory_iterator(staging_ / folder))
        list(folder / file.path().filename());
  } else if (fs::exists(data_ / "store")) {
    throw std::runtime_error(
        "the data directory holds queues, but the daemon has not opened them: start it with "
        "--gateway, or copy the directory");
  }
  fs::create_directories(staging_ / "groups");
  fs::permissions(staging_, fs::perms::owner_all);
  for (const auto& file : fs::directory_iterator(data_ / "groups"))
    if (file.path().extension() == ".group" || file.path().extension() == ".catalog")
      stage("groups" / file.path().filename());
  stage("peers.json");
  stage("storage.json");
  if (!omission_.empty()) {
    if (write_file(staging_ / omission_file, omission_ + '\n'))
      throw std::runtime_error("cannot write " + (staging_ / omission_file).string());
    list(omission_file);
  }
  fs::copy_file(data_ / "node.json", staging_ / "node.json");
  list("node.json");
}

// The node replaces these files by renaming, so a link keeps one whole version. A file that changes
// meanwhile may have been listed twice, or be gone.
void BackupSource::stage(const fs::path& name) {
  std::error_code error;
  fs::create_hard_link(data_ / name, staging_ / name, error);
  if (error) fs::copy_file(data_ / name, staging_ / name, error);
  if (error == std::errc::no_such_file_or_directory || error == std::errc::file_exists) return;
  if (error) throw fs::filesystem_error("cannot copy", data_ / name, error);
  list(name);
}

void BackupSource::list(const fs::path& name) {
  total_bytes_ += fs::file_size(staging_ / name);
  remaining_.push_back(name);
}

control::AnswerEnvelope BackupSource::read_chunk() {
  if (remaining_.empty()) throw std::runtime_error("the backup has ended");
  const fs::path path = staging_ / remaining_.front();
  const std::uint64_t left = fs::file_size(path) - offset_;
  const std::size_t size = std::min(left, backup_chunk_bytes);
  const std::shared_ptr<char[]> bytes(new char[size]);
  // A stream cannot be opened with close-on-exec.
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"),
                                                             std::fclose);
  if (!file || ::fseeko(file.get(), static_cast<off_t>(offset_), SEEK_SET) != 0 ||
      std::fread(bytes.get(), 1, size, file.get()) != size)
    throw std::runtime_error("cannot read " + path.string());

  control::BackupChunk chunk;
  chunk.set_path(remaining_.front().string());
  chunk.set_total_bytes(total_bytes_);
  offset_ += size;
  if (size == left) {
    remaining_.pop_front();
    offset_ = 0;
  }
  chunk.set_last(remaining_.empty());
  return control::make_answer(std::move(chunk), Buffer(bytes, 0, size));
}

}  // namespace canopy::node
