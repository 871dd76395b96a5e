// Runs a job of file distribution through the connection to a daemon, and across its restarts.
#pragma once

#include "canopy/input/shared_options.hpp"
#include "canopy/process/stop_signals.hpp"
#include "files/host/loop_env.hpp"

namespace canopy::tools {

class DaemonEnv final : public files::LoopEnv {
 public:
  DaemonEnv(Context& context, const GroupCommand& command);

  // Returns the job's outcome. A signal stops it with errc::cancelled, and --timeout with
  // errc::timed_out. The daemon is told of its transfers, unless `role` is null.
  files::Problem run(files::Job& job, const char* role, const Task& on_tick = nullptr);
  // The daemon is told of it even if the job has forgotten it by the next report.
  void note_failure(const FileTransfer& transfer) { failures_[transfer.id] = transfer; }

 private:
  struct Call {
    std::uint64_t id = 0;  // the client's; 0 if it was made without a connection
    Done fail;
  };
  // Returns whether further answers follow.
  using OnAnswer = std::function<bool(const control::AnswerEnvelope& answer, bool more)>;

  Task join(const files::Interest& interest, Done on_state) override;
  void publish(const std::string& group, Buffer payload, bool count_members,
               OnPublished done) override;
  void request(const std::string& group, Buffer payload, bool to_all, OnReplies done) override;
  void create(const std::string& group, Done done) override;
  void remove(const std::string& group, Done done) override;
  void ask_restriction(OnRestriction done) override;
  void ask_access_list(const OnRestriction& done);

  // Returns the key in `calls_`. Without `on_answer`, `fail` is also told of success.
  std::uint64_t call(control::RequestEnvelope envelope, const Done& fail,
                     const OnAnswer& on_answer = nullptr);
  void deliver(const files::Interest& interest, const control::AnswerEnvelope& answer);
  void serve_until(const std::function<bool()>& done, Client::Clock::time_point until);
  void report(const files::Job& job, const char* role);

  Context& context_;
  const std::string token_;
  const std::string instance_;
  StopSignals signals_;
  Client::Deadline deadline_;
  std::map<std::uint64_t, Call> calls_;
  std::uint64_t last_key_ = 0;
  bool connected_ = true;
  std::map<std::string, FileTransfer> reported_;  // by id
  std::map<std::string, FileTransfer> failures_;
  std::size_t unanswered_reports_ = 0;
};

}  // namespace canopy::tools
