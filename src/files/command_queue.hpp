// Runs a receiver's commands one at a time, in the order of sending. If one runs for an older
// transfer than the newest installed one, that one's command follows it again. So a command that
// activates its transfer always leaves the newest active.
#pragma once

#include <atomic>
#include <map>

#include "files/env.hpp"
#include "files/storage.hpp"

namespace canopy::files {

class CommandQueue {
 public:
  // Lists the installed transfers that have not been withdrawn, with their names.
  using Installed = std::function<std::vector<FileTransfer>()>;

  // The references must outlive this object.
  CommandQueue(Destination& destination, const ReceiveFilesOptions& options, Installed installed)
      : destination_(destination), options_(options), installed_(std::move(installed)) {}

  // Takes up the commands that had not succeeded before a restart. Throws FileError.
  void restore();
  // Call it before installing, so that no crash can leave files without their command. Throws
  // FileError.
  void expect(const std::string& id);
  void add(const FileTransfer& transfer);
  void drop(const std::string& id);
  // Cancels the running and waiting commands of earlier transfers of the activated names. They
  // count as failed. A transfer that has further names gets another command for those alone.
  void cancel_replaced_by(const FileTransfer& activation);
  void collect_result();
  // Does nothing while a command runs.
  void start_next();

  bool is_running() const noexcept { return running_ != nullptr; }
  std::size_t size() const noexcept { return waiting_.size() + (running_ ? 1 : 0); }
  CommandState state(const std::string& id) const;
  std::string problem(const std::string& id) const;

 private:
  // A command may end on any thread, and after this object.
  struct Run {
    FileTransfer transfer;
    bool is_cancelled = false;  // its result does not count
    std::string problem;
    std::atomic<bool> is_reported = false;
    std::atomic<bool> has_ended = false;  // `problem` may be read
  };

  void set_pending(const std::string& id, bool is_pending);
  void requeue_without(FileTransfer transfer, const Names& replaced);

  Destination& destination_;
  const ReceiveFilesOptions& options_;
  const Installed installed_;
  std::map<std::pair<std::uint64_t, std::string>, FileTransfer> waiting_;  // oldest first
  std::shared_ptr<Run> running_;
  std::map<std::string, std::string> problems_;  // by id
};

}  // namespace canopy::files
