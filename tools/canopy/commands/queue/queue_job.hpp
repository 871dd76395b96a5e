// One run of the command of `canopy queue work`: what it is given, and how it is stopped.
// One thread.
#pragma once

#include "canopy/commands/queue/queue_commands.hpp"
#include "canopy/process/shell_command.hpp"

namespace canopy::tools {

struct QueueWork : QueueCommand {
  std::string exec;
  std::uint64_t count = 0;  // 0: no limit
  std::uint64_t visibility_seconds = 30;
  bool decode = false;  // it has no effect
  std::optional<std::chrono::milliseconds> grace;
};

// The bytes that were sent or published: a bridge writes binary payloads in base64. Nothing if the
// body is not the base64 that the message declares.
std::optional<std::string> published_payload(const boost::json::object& message);

class QueueJob {
 public:
  // With --grace, the time between SIGTERM and SIGKILL.
  static constexpr std::chrono::seconds kill_delay{5};

  // Starts the command, or throws Failure.
  QueueJob(Context& context, const QueueWork& command, const boost::json::object& message,
           std::string_view input);
  ~QueueJob();
  QueueJob(const QueueJob&) = delete;
  QueueJob& operator=(const QueueJob&) = delete;

  // Notices the command's end, and sends the signals that are due. Call it several times a second.
  void poll();
  // Begins to stop the command, without waiting for the grace time.
  void interrupt();

  bool has_ended() const noexcept { return has_ended_; }
  // Empty if the command was interrupted: programs often exit with 0 without finishing their work.
  std::optional<int> status() const { return kill_at_ ? std::nullopt : std::optional(status_); }

 private:
  const QueueWork& command_;
  const std::string id_;
  int status_ = 0;
  bool has_ended_ = false;
  bool has_seen_stop_ = false;
  bool is_killed_ = false;
  std::optional<std::chrono::steady_clock::time_point> kill_at_;
  ShellCommand shell_;
};

}  // namespace canopy::tools
