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

// Of a receiver's command for a transfer. The numbers are part of the protocol.
enum class CommandState : std::uint8_t {
  unknown = 0,  // the receiver lacks the files
  none = 1,     // it has no command
  running = 2,  // or waiting for its turn
  succeeded = 3,
  failed = 4,
};

constexpr const char* to_string(CommandState state) noexcept {
  constexpr const char* names[] = {"unknown", "none", "running", "succeeded", "failed"};
  return names[static_cast<std::size_t>(state)];
}

struct ReceiverStatus {
  std::string host;  // the name of its peer
  TransferState state = TransferState::waiting;
  std::uint64_t done_bytes = 0;
  std::string problem = {};  // why it or its command has failed, or why it makes no progress
  std::string machine = {};  // the receiver's own host name
  CommandState command = CommandState::unknown;
  // The host's own entries that the transfer has removed or overwritten.
  std::uint64_t lost_count = 0;
  std::vector<std::string> lost = {};  // the first paths; a directory's stands for all below it
};

// How a path differs from the version that the receivers have.
struct FileChange {
  enum class Kind : std::uint8_t { added, changed, deleted };

  Kind kind = Kind::added;
  std::string path;  // that of a directory ends in a slash
  std::uint64_t bytes = 0;
};

constexpr const char* to_string(FileChange::Kind kind) noexcept {
  constexpr const char* names[] = {"added", "changed", "deleted"};
  return names[static_cast<std::size_t>(kind)];
}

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
  std::vector<std::string> names = {};  // top-level; only for a receiver's handlers, once complete
  std::uint64_t sent_at_ms = 0;         // Unix time, but above that of every earlier transfer
  bool withdrawn = false;
  // The id of the version that was activated, or that a dry run has compared with.
  std::string version = {};
  std::vector<FileChange> changes = {};    // of a dry run
  std::vector<std::string> warnings = {};  // of a sender
};

using TransferHandler = std::function<void(const FileTransfer&)>;

struct SendFilesOptions {
  std::vector<std::string> paths;    // each arrives under its last component
  std::uint64_t require = 1;         // receivers to wait for before sending
  std::string token = {};            // for the group's access list
  TransferHandler on_progress = {};  // about 20 times a second
  // Switches each directory in one step, and removes what earlier transfers have sent. Receivers
  // need `allow_replace`.
  bool replace = false;
  // Up to 256 patterns of paths that are neither sent nor deleted; see docs/reference/files.md.
  std::vector<std::string> exclude = {};
  bool copy_links = false;  // sends what symbolic links point to
  // Sends links that are absolute or lead outside. Receivers need `allow_unsafe_links`.
  bool unsafe_links = false;
  bool times = false;                  // copies modification times
  bool sparse = false;                 // blocks of zeros become holes, and are not sent
  bool dry_run = false;                // only fills FileTransfer::changes
  bool wait_for_commands = false;      // succeeds only if every receiver's command does
  std::uint64_t bytes_per_second = 0;  // 0 for no limit, and otherwise at least 32 KiB
  // Overwrites what hosts have added or changed, and with `replace` also removes it.
  bool discard_changes = false;
};

// Call it once, from any thread, with an empty text or with why the command has failed.
using CommandDone = std::function<void(const std::string& problem)>;

struct ReceiveFilesOptions {
  std::string into;             // created if necessary
  std::uint64_t count = 0;      // end after this many transfers; 0 for never
  std::uint64_t bytes_max = 0;  // refuse larger transfers; 0 for no limit
  std::string token = {};
  // A transfer has a new state or problem. Without an id, it warns that transfers were missed.
  TransferHandler on_change = {};
  TransferHandler on_progress = {};  // about 20 times a second for each running transfer
  bool allow_replace = false;        // accepts transfers that delete files
  bool allow_unsafe_links = false;
  std::uint64_t keep = 0;      // untouched copies of each set of names, with the current one; to 32
  bool repair = true;          // at the start, fetches files that are missing
  bool permissions = true;     // false for a file system that refuses chmod
  bool until_current = false;  // end once the directory has the group's latest transfers
  // Starts the application's work on an installed transfer, such as a reload. Commands run one at a
  // time, in the order of sending. One that has not succeeded runs again after a restart.
  std::function<void(const FileTransfer&, CommandDone)> command = {};
  // Asks the running command to end, because an activation has replaced its transfer. The next one
  // starts when it has called its CommandDone.
  TransferHandler cancel_command = {};
  // Starts only while the peer reaches most of its neighbours, so that a host which is cut off
  // does not take an old transfer for the latest.
  bool require_majority = false;  // `until_current` implies it
};

struct ActivateFilesOptions {
  // A transfer's id, or a label for the version before its latest. Empty stands for the label of
  // the group's latest transfer.
  std::string version = {};
  std::uint64_t require = 1;
  std::string token = {};
  TransferHandler on_progress = {};
  bool wait_for_commands = false;
  bool discard_changes = false;  // as in SendFilesOptions
};

struct WithdrawFilesOptions {
  std::string transfer;  // an id, or a label for its latest version
  std::string token = {};
};

struct CheckFilesOptions {
  bool verify = false;  // receivers check the contents, besides names and sizes
  std::string token = {};
};

struct FileStatus {
  std::vector<std::string> hosts = {};       // of the receivers that have answered
  std::vector<FileTransfer> transfers = {};  // newest first
  std::vector<FileTransfer> versions = {};   // earlier ones; `receivers` has those that keep them
  bool all_answered = false;
  // There are receivers and transfers, all receivers have answered, each has the latest version of
  // everything intact, and no command is outstanding or has failed.
  bool current = false;
  std::vector<std::string> warnings = {};
};

}  // namespace canopy
