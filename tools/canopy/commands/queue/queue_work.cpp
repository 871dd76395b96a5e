// queue work: runs a command for each message, and deletes the message once the command succeeds.
#include <algorithm>
#include <csignal>

#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/json/array.hpp>
#include <fmt/format.h>

#include "base/number.hpp"
#include "canopy/commands/queue/queue_commands.hpp"
#include "canopy/commands/queue/queue_job.hpp"
#include "canopy/output/output.hpp"
#include "canopy/process/shell_check.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {
namespace {

// SQS tells how long a message may stay hidden in total only in the text of this refusal.
std::optional<std::chrono::seconds> visibility_limit_in(std::string_view refusal) {
  constexpr std::string_view lead = "beyond the limit [";
  const std::size_t start = refusal.rfind(lead);
  if (start == std::string_view::npos) return std::nullopt;
  refusal.remove_prefix(start + lead.size());
  const auto seconds = read_decimal<std::uint32_t>(refusal.substr(0, refusal.find(' ')));
  if (!seconds) return std::nullopt;
  return std::chrono::seconds(*seconds);
}

class QueueWorker {
 public:
  QueueWorker(QueueClient& queues, const QueueWork& command)
      : queues_(queues), context_(queues.context()), command_(command) {
    watch_children();
    tick();
  }

  int run() {
    try {
      while (!stop_requested() && (command_.count == 0 || done_ < command_.count)) {
        boost::json::object answer = receive();
        const boost::json::array* messages = answer["Messages"].if_array();
        if (messages && !messages->empty()) process(messages->front().as_object());
      }
    } catch (const Failure& failure) {
      if (!stop_requested()) throw;
      if (has_message_) complain(fmt::format("the job may run again: {}", failure.what()));
    }
    return done_ < command_.count ? 1 : 0;
  }

 private:
  using Clock = Client::Clock;
  using Seconds = std::chrono::seconds;
  static constexpr Seconds poll_time{2};  // it must end within stop_time_max
  static constexpr Seconds pause_max{10};
  // This leaves time to report a silent daemon before the program is ended.
  static constexpr auto answer_stop_grace = stop_time_max - std::chrono::milliseconds(500);
  static constexpr int undecodable = 1;  // the status of a job with invalid base64

  // What --grace adds to the limits of stop_signals.hpp.
  std::chrono::milliseconds extra_stop_time() const {
    if (!command_.grace) return {};
    return *command_.grace + QueueJob::kill_delay - stop_grace;
  }

  void watch_children() {
    children_.async_wait([this](boost::system::error_code error, int /*signal*/) {
      if (error) return;
      if (job_) job_->poll();
      watch_children();
    });
  }

  // Supervises the job during every wait, including those for the daemon.
  void tick() {
    timer_.expires_after(std::chrono::milliseconds(100));
    timer_.async_wait([this](boost::system::error_code error) {
      if (error) return;
      if (job_) job_->poll();
      tick();
    });
  }

  // Whether a signal has ended the wait for a daemon that is away.
  bool stops_waiting() const {
    return has_message_ ? stop_overdue(command_.grace.value_or(stop_grace)) : stop_requested();
  }

  // A late call stays open instead of being sent again. The daemon would carry out both, and the
  // first receive would hide a job that nobody runs.
  boost::json::object ask(std::string_view action, const boost::json::object& parameters) {
    const auto reply = queues_.start(action, parameters);
    const auto patience =
        answer_stop_grace + (has_message_ ? extra_stop_time() : std::chrono::milliseconds());
    const auto is_over = [&] { return reply->has_value() || stop_overdue(patience); };
    const Client& client = context_.client;
    if (!context_.client.run(is_over, *context_.deadline() + poll_time) && client.reconnects()) {
      complain("the daemon does not answer; waiting for it");
      context_.client.run(is_over, client.window_end());
      if (reply->has_value()) complain("the daemon answers again");
    }
    if (!reply->has_value())
      throw Failure("timed out: the daemon does not answer; try a longer --reconnect or --timeout");
    return (*reply)->object();
  }

  // Waits for up to --reconnect while the daemon or the queue's storage is away.
  boost::json::object call(std::string_view action, const boost::json::object& parameters) {
    Client& client = context_.client;
    for (std::optional<Clock::time_point> until;; client.pause()) {
      try {
        return client.retry(
            DaemonService::queues, [&] { return ask(action, parameters); },
            [this] { return stops_waiting(); });
      } catch (const Failure& failure) {
        const std::string& code = failure.queue_code();
        if (code != "ServiceUnavailable" && code != "RequestThrottled" && code != "InternalFailure")
          throw;
        if (stops_waiting() || Clock::now() >= until.value_or(client.window_end())) throw;
        if (until) continue;
        complain(fmt::format("{}; trying again", failure.what()));
        until = client.window_end();
      }
    }
  }

  boost::json::object receive() {
    boost::json::object parameters = queues_.parameters();
    parameters["WaitTimeSeconds"] = poll_time.count();
    parameters["VisibilityTimeout"] = command_.visibility_seconds;
    parameters["AttributeNames"] = boost::json::array{"MessageGroupId", "ApproximateReceiveCount"};
    parameters["MessageAttributeNames"].emplace_array().emplace_back("All");
    asked_at_ = Clock::now();
    return call("ReceiveMessage", parameters);
  }

  // Hides the message for this long, or deletes it. Returns a refusal that concerns only it.
  std::optional<Failure> change(const boost::json::object& message, std::optional<Seconds> hidden) {
    boost::json::object parameters = queues_.parameters();
    parameters["ReceiptHandle"] = text_of(message, "ReceiptHandle");
    if (hidden) parameters["VisibilityTimeout"] = hidden->count();
    try {
      call(hidden ? "ChangeMessageVisibility" : "DeleteMessage", parameters);
      return std::nullopt;
    } catch (const Failure& failure) {
      if (failure.queue_code().empty()) throw;
      return failure;
    }
  }

  static void report(const boost::json::object& message, const Failure& refusal) {
    complain(fmt::format("{} may run again: {}. On a slow link, raise --visibility",
                         text_of(message, "MessageId"), refusal.what()));
  }

  void settle(const boost::json::object& message, std::optional<Seconds> hidden) {
    if (const auto refusal = change(message, hidden)) report(message, *refusal);
  }

  // Returns false if the deadline comes first.
  bool await_job(Client::Deadline deadline) {
    const auto wait = [&] {
      return context_.client.run([this] { return job_->has_ended(); }, deadline);
    };
    return context_.client.retry(DaemonService::queues, wait, [this] { return stops_waiting(); });
  }

  // Keeps the message hidden until the job has ended, or the queue refuses that.
  void hold(const boost::json::object& message, Clock::time_point received_at) {
    const Seconds visibility(command_.visibility_seconds);
    const auto interval = std::chrono::milliseconds(visibility) / 3;
    Clock::time_point hidden_until = received_at + visibility;
    std::optional<Failure> refusal;
    while (!refusal) {
      if (await_job(Clock::now() + interval)) return;
      const auto now = Clock::now();
      refusal = change(message, visibility);
      if (!refusal) hidden_until = now + visibility;
    }
    const auto limit = visibility_limit_in(refusal->what());
    if (!limit) return report(message, *refusal);
    // The queue counts from its own time of the receive, which lies between these two.
    for (const auto start : {received_at, asked_at_ - Seconds(1)}) {
      const auto now = Clock::now();
      const auto rest = std::chrono::floor<Seconds>(start + *limit - now);
      if (rest <= Seconds() || now + rest <= hidden_until) break;
      if (!change(message, rest)) hidden_until = now + rest;
    }
    if (await_job(hidden_until)) return;
    complain(
        fmt::format("{} may run again: a job can stay hidden for at most {} s (canopyd "
                    "--sqs-visibility-timeout-max)",
                    text_of(message, "MessageId"), limit->count()));
  }

  // Returns the command's exit status, or nothing if a signal has stopped this worker first.
  std::optional<int> execute(const boost::json::object& message) {
    const auto received_at = Clock::now();
    // Returning a job uses up one of its attempts, so --grace also covers one that arrives late.
    if (command_.grace ? stop_overdue(*command_.grace) : stop_requested()) return std::nullopt;
    const auto input = published_payload(message);
    if (!input) return undecodable;
    job_.emplace(context_, command_, message, *input);
    try {
      hold(message, received_at);
      if (!job_->has_ended()) await_job(std::nullopt);
    } catch (const Failure&) {
      job_->interrupt();
      while (!job_->has_ended()) context_.client.pause();
      throw;
    }
    return job_->status();
  }

  void process(const boost::json::object& message) {
    has_message_ = true;
    const std::optional<int> status = execute(message);
    const std::string id = text_of(message, "MessageId");
    if (status == 0) {
      settle(message, std::nullopt);
      ++done_;
      pause_ = {};
    } else if (stop_requested()) {
      return settle(message, Seconds());
    } else if (done_ == 0 && is_mistyped(command_.exec, *status)) {
      settle(message, Seconds());
      throw Failure(fmt::format("--exec cannot be run (status {})", *status));
    } else {
      complain(fmt::format("{}: {}; the message returns within {} s", id,
                           job_ ? fmt::format("--exec exited with status {}", *status)
                                : "its canopy.encoding is base64, but its body is not",
                           command_.visibility_seconds));
    }
    job_.reset();
    has_message_ = false;
    if (context_.json) print_json(boost::json::object{{"id", id}, {"status", *status}});
    if (status != 0) back_off();
  }

  // Otherwise one broken worker would soon use up the attempts of every job.
  void back_off() {
    for (const auto until = Clock::now() + pause_; Clock::now() < until && !stop_requested();)
      context_.client.pause();
    pause_ = std::clamp<Duration>(2 * pause_, client::retry_pause, pause_max);
  }

  QueueClient& queues_;
  Context& context_;
  const QueueWork& command_;
  StopSignals signals_{context_.client.io(), {.on_hangup = true, .extra_time = extra_stop_time()}};
  boost::asio::signal_set children_{context_.client.io(), SIGCHLD};
  boost::asio::steady_timer timer_{context_.client.io()};
  std::optional<QueueJob> job_;
  bool has_message_ = false;
  Clock::time_point asked_at_;  // for the latest message
  std::uint64_t done_ = 0;
  Duration pause_{};  // after the next failure
};

int run_queue_work(QueueClient& queues, const QueueWork& command) {
  return QueueWorker(queues, command).run();
}

std::string read_grace(const std::string& text, QueueWork& work) {
  constexpr Duration forever = std::chrono::years(10);
  const auto given = text == "forever" ? forever : parse_time_option(text);
  if (!given) return "'" + text + "' is not allowed: give a duration such as 10min, or forever";
  work.grace = std::chrono::ceil<std::chrono::milliseconds>(std::min(*given, forever));
  return "";
}

void declare_queue_work(Command& command) {
  auto& given = runs_on_queue(command, run_queue_work);
  command.footer(
      "Runs until it is stopped, one message at a time. COMMAND gets the body on standard\n"
      "input, and CANOPY_MESSAGE_ID, CANOPY_MESSAGE_GROUP, CANOPY_RECEIVE_COUNT and\n"
      "CANOPY_ATTRIBUTE_NAME. The message stays hidden while COMMAND runs. If COMMAND fails or\n"
      "the worker is killed, the message returns within --visibility seconds. After SIGINT,\n"
      "SIGTERM or SIGHUP, COMMAND has 2 s to finish; otherwise it is killed and the message\n"
      "returns at once. With --grace, it has that time, then gets SIGTERM, and SIGKILL 5 s "
      "later.\n"
      "Consecutive failures pause the worker for up to 10 s. After a crash of a worker or the\n"
      "daemon, a job can run twice at once. --timeout applies to each call to the daemon.\n"
      "--json prints the id and exit status of each job, and moves its output to standard "
      "error.");
  add_queue(command, given.queue);
  const auto is_given = [](const std::string& text) {
    return text.find_first_not_of(" \t\n") == std::string::npos ? "give a command" : "";
  };
  command.option("--exec", given.exec, "Shell command to run for each message")
      .required()
      .check(is_given)
      .value_name("COMMAND");
  add_count(command, "--count", given.count, "Exit after this many successful jobs");
  command
      .option("--visibility", given.visibility_seconds,
              "Seconds until a failed or abandoned job returns (default 30)")
      .time_in(std::chrono::seconds(1))
      .range(1, 43'200)
      .value_name("DURATION");
  command.flag("--decode", given.decode,
               "Decode what a bridge has encoded in base64 (the default)");
  command
      .option_read_by(
          "--grace", [&](const std::string& text) { return read_grace(text, given); },
          "How long a running job may continue after a stop signal (default 2s)")
      .value_name("DURATION|forever");
}

const Registration queue_work_entry("queue", 50, "work", declare_queue_work,
                                    "Run a command for each message, and delete it on success");

}  // namespace
}  // namespace canopy::tools
