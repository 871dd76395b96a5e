// Runs a job of file distribution on the command's client, as the library does on a Node.
#pragma once

#include "canopy/commands/file/node_calls.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/process/stop_signals.hpp"
#include "node/client/node_env.hpp"

namespace canopy::tools {

class DaemonEnv final : private NodeCalls, public files::NodeEnv<NodeCalls> {
 public:
  DaemonEnv(Context& context, const GroupCommand& command);

  // Returns the job's outcome. A signal stops it with errc::cancelled, and --timeout with
  // errc::timed_out. The daemon is told of its transfers, unless `role` is null.
  files::Problem run(files::Job& job, const char* role, const Task& on_tick = nullptr);
  // The daemon is told of it even if the job has forgotten it by the next report.
  void note_failure(const FileTransfer& transfer) { failures_[transfer.id] = transfer; }

 private:
  void ask_for_restrictions(const GroupName& group, OnDefinition done) override;
  void report(const files::Job& job, const char* role);

  Context& context_;
  const std::string instance_;
  StopSignals signals_;
  Client::Deadline deadline_;
  std::map<std::string, FileTransfer> reported_;  // by id
  std::map<std::string, FileTransfer> failures_;
  const std::shared_ptr<std::size_t> unanswered_reports_ = std::make_shared<std::size_t>();
};

}  // namespace canopy::tools
