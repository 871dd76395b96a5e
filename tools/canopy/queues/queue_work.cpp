// queue work: runs a command for each message, and deletes the message once the command succeeds.
#include <algorithm>
#include <csignal>

#include <boost/asio/signal_set.hpp>
#include <boost/json/array.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include "canopy/output.hpp"
#include "canopy/queues/queue_commands.hpp"
#include "canopy/shell_command.hpp"
#include "canopy/stop_signals.hpp"

namespace canopy::tools {
namespace {

class QueueWorker {
 public:
  QueueWorker(QueueClient& queues, const QueueWork& command)
      : queues_(queues), context_(queues.context()), command_(command) {
    watch_children();
  }

  int run() {
    // A connection counts as lost only after the daemon has answered on it.
    context_.client.version(context_.deadline());
    try {
      while (!stop_requested() && (command_.count == 0 || done_ < command_.count)) {
        boost::json::object answer = receive();
        const boost::json::array* messages = answer["Messages"].if_array();
        if (messages && !messages->empty()) process(messages->front().as_object());
      }
    } catch (const Failure&) {
      if (!stop_requested()) throw;
    }
    return done_ < command_.count ? 1 : 0;
  }

 private:
  using Clock = Reconnector::Clock;
  static constexpr std::chrono::seconds poll_time{2};  // it must end within stop_time_max
  static constexpr std::chrono::seconds pause_max{10};
  static constexpr int shell_cannot_execute = 126;
  static constexpr int shell_not_found = 127;

  void watch_children() {
    children_.async_wait([this](boost::system::error_code error, int /*signal*/) {
      if (!error) watch_children();
    });
  }

  // Waits for up to --reconnect while the daemon or the queue's storage is away.
  boost::json::object call(std::string_view action, const boost::json::object& parameters) {
    Reconnector& reconnector = context_.reconnector;
    for (std::optional<Clock::time_point> until;; reconnector.pause()) {
      try {
        const auto attempt = [&] { return queues_.ask(action, parameters, poll_time); };
        return reconnector.retry(DaemonService::queues, attempt, stop_requested);
      } catch (const Failure& failure) {
        const std::string& code = failure.queue_code();
        if (code != "ServiceUnavailable" && code != "RequestThrottled" && code != "InternalFailure")
          throw;
        if (stop_requested() || Clock::now() >= until.value_or(reconnector.window_end())) throw;
        if (until) continue;
        complain(fmt::format("{}; trying again", failure.what()));
        until = reconnector.window_end();
      }
    }
  }

  boost::json::object receive() {
    boost::json::object parameters = queues_.parameters();
    parameters["WaitTimeSeconds"] = poll_time.count();
    parameters["VisibilityTimeout"] = command_.visibility_seconds;
    return call("ReceiveMessage", parameters);
  }

  // Hides the message for this long, or deletes it. A refusal concerns only this message.
  bool settle(const boost::json::object& message, std::optional<std::uint64_t> hidden_seconds) {
    boost::json::object parameters = queues_.parameters();
    parameters["ReceiptHandle"] = text_of(message, "ReceiptHandle");
    if (hidden_seconds) parameters["VisibilityTimeout"] = *hidden_seconds;
    try {
      call(hidden_seconds ? "ChangeMessageVisibility" : "DeleteMessage", parameters);
      return true;
    } catch (const Failure& failure) {
      if (failure.queue_code().empty()) throw;
      complain(fmt::format("{} may run again: {}. On a slow link, raise --visibility",
                           text_of(message, "MessageId"), failure.what()));
      return false;
    }
  }

  // Returns the command's exit status, or nothing if a signal has stopped this worker first.
  std::optional<int> execute(const boost::json::object& message) {
    if (stop_requested()) return std::nullopt;
    const std::string id = text_of(message, "MessageId");
    std::optional<int> status;
    ShellCommand running(context_.client.io(), (context_.json ? "exec >&2\n" : "") + command_.exec,
                         fmt::format("CANOPY_RUN={}-{}", ::getpid(), id), text_of(message, "Body"),
                         std::nullopt,
                         [&status](const ShellCommand::Result& result) { status = result.status; },
                         {{"CANOPY_MESSAGE_ID", id}});
    const std::chrono::milliseconds interval(command_.visibility_seconds * 1000 / 3);
    const auto has_ended = [&] { return status.has_value() || running.reap() || stop_overdue(); };
    const auto wait = [&] {
      return context_.client.run(has_ended, Clock::now() + std::chrono::milliseconds(100));
    };
    auto extend_at = Clock::now() + interval;
    while (!context_.reconnector.retry(DaemonService::queues, wait, stop_requested)) {
      if (Clock::now() < extend_at) continue;
      const bool is_held = settle(message, command_.visibility_seconds);
      extend_at = is_held ? Clock::now() + interval : Clock::time_point::max();
    }
    return status;
  }

  void process(const boost::json::object& message) {
    const std::optional<int> status = execute(message);
    const std::string id = text_of(message, "MessageId");
    if (status == 0) {
      settle(message, std::nullopt);
      ++done_;
      pause_ = {};
    } else if (stop_requested()) {
      settle(message, 0);
      return;
    } else if (done_ == 0 && (*status == shell_cannot_execute || *status == shell_not_found)) {
      settle(message, 0);
      throw Failure(fmt::format("--exec cannot be run (status {})", *status));
    } else {
      complain(fmt::format("{}: --exec exited with status {}; the message returns within {} s", id,
                           *status, command_.visibility_seconds));
    }
    if (context_.json) print_json(boost::json::object{{"id", id}, {"status", *status}});
    if (status != 0) back_off();
  }

  // Otherwise one broken worker would soon use up the attempts of every job.
  void back_off() {
    for (const auto until = Clock::now() + pause_; Clock::now() < until && !stop_requested();)
      context_.reconnector.pause();
    pause_ = std::clamp<Duration>(2 * pause_, Reconnector::retry_pause, pause_max);
  }

  QueueClient& queues_;
  Context& context_;
  const QueueWork& command_;
  StopSignals signals_{context_.client.io()};
  boost::asio::signal_set children_{context_.client.io(), SIGCHLD};
  std::uint64_t done_ = 0;
  Duration pause_{};  // after the next failure
};

}  // namespace

int run(QueueClient& queues, const QueueWork& command) {
  return QueueWorker(queues, command).run();
}

}  // namespace canopy::tools
