// A snapshot of the data directory, read in chunks. It consists mostly of hard links in a staging
// directory, which the destructor removes. Blocks on the disk; one thread at a time.
#pragma once

#include <cstdint>
#include <deque>
#include <filesystem>
#include <future>

#include "overlay/wire/control_messages.hpp"

namespace canopy::node {

class BackupSource {
 public:
  // `checkpoint` becomes ready when the queues are in `staging`. It is empty without a gateway.
  BackupSource(std::filesystem::path data, std::filesystem::path staging,
               std::future<void> checkpoint, std::string omission);
  ~BackupSource();
  BackupSource(const BackupSource&) = delete;
  BackupSource& operator=(const BackupSource&) = delete;

  // Returns a BackupChunk or a Failure. The peer's identity is the last file, so that a daemon
  // refuses the queues of an incomplete copy.
  control::AnswerEnvelope next();

 private:
  void prepare();
  void stage(const std::filesystem::path& name);
  void list(const std::filesystem::path& name);
  control::AnswerEnvelope read_chunk();

  const std::filesystem::path data_;
  const std::filesystem::path staging_;
  std::future<void> checkpoint_;
  const std::string omission_;  // see omission_file
  bool prepared_ = false;
  std::deque<std::filesystem::path> remaining_;  // relative to the staging directory
  std::uint64_t offset_ = 0;                     // in the first of them
  std::uint64_t total_bytes_ = 0;
};

}  // namespace canopy::node
