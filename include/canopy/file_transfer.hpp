// The options and results of file distribution (files.hpp). Plain values.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace canopy {

// The numbers are part of the protocol.
enum class TransferState : std::uint8_t { waiting = 0, running = 1, complete = 2, failed = 3 };

constexpr const char* to_string(TransferState state) noexcept {
  constexpr const char* names[] = {"waiting", "running", "complete", "failed"};
  return names[static_cast<std::size_t>(state)];
}

struct ReceiverStatus {
  std::string host;  // the name of its peer
  TransferState state = TransferState::waiting;
  std::uint64_t done_bytes = 0;
  std::string problem = {};  // why it has failed, or makes no progress
};

// Names and problems may contain any bytes, so escape them for display.
struct FileTransfer {
  std::string id = {};
  std::string label = {};  // such as "weights" or "a.txt and 2 more"
  std::string sender = {};
  std::uint64_t files = 0;
  std::uint64_t bytes = 0;
  TransferState state = TransferState::waiting;
  std::uint64_t done_bytes = 0;   // verified by this receiver, or else by the slowest
  std::uint64_t moved_bytes = 0;  // of the blocks that this process has sent or received
  std::string problem = {};
  std::vector<ReceiverStatus> receivers = {};  // empty at a receiver
  std::vector<std::string> names = {};         // top-level; only in on_change, once complete
};

using TransferHandler = std::function<void(const FileTransfer&)>;

struct SendFilesOptions {
  std::vector<std::string> paths;    // each arrives under its last component
  std::uint64_t require = 1;         // receivers to wait for before sending
  std::string token = {};            // for the group's access list
  TransferHandler on_progress = {};  // about 20 times a second
};

struct ReceiveFilesOptions {
  std::string into;             // created if necessary
  std::uint64_t count = 0;      // end after this many transfers; 0 for never
  std::uint64_t bytes_max = 0;  // refuse larger transfers; 0 for no limit
  std::string token = {};
  // A transfer has a new state or problem. Without an id, it warns that transfers were missed.
  TransferHandler on_change = {};
  TransferHandler on_progress = {};  // about 20 times a second for each running transfer
};

}  // namespace canopy
