// reply: joins a group and replies to requests, by a text or a command.
#include <csignal>
#include <map>
#include <memory>

#include <boost/asio/signal_set.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include <canopy/pattern.hpp>

#include "canopy/daemon/subscriber.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"
#include "canopy/process/shell_command.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {

namespace asio = boost::asio;
namespace json = boost::json;

namespace {

struct ReplyCommand : GroupCommand {
  std::optional<std::string> text;  // the reply to each request
  std::optional<std::string> exec;  // or a command that makes it
  std::uint64_t parallel = 1;       // requests at the same time
  std::uint64_t count = 0;          // replies, then it ends; 0: no end
  std::vector<std::string> header_words;
  wire::Headers headers;
};

constexpr std::uint64_t parallel_max = 1024;
constexpr std::uint32_t cut_status = 125;  // the command wrote too much

// For the command's environment: whose it is, however it has been started.
std::string mark_of(const MessageId& id) {
  return fmt::format("CANOPY_REQUEST={}-{:x}-{}", id.publisher.to_hex(), id.incarnation,
                     id.sequence);
}

class Replying {
 public:
  Replying(Context& context, const ReplyCommand& command)
      : context_(context),
        command_(command),
        group_(group_of(context, command.group)),
        signals_(context.client.io(), {.on_hangup = command.exec.has_value()}),
        children_(context.client.io(), SIGCHLD) {
    watch_children();
  }
  ~Replying() { client_.close(); }

  int run() {
    client_.survive_outages();
    subscriber_.emplace(client_, group_,
                        JoinOptions{.accept_anycast = false,
                                    .requests = command_.parallel,
                                    .token = command_.token,
                                    .name = fmt::format("canopy reply, pid {}", ::getpid())},
                        client::SubscriberTerms{.token = token_source(command_.token_file),
                                                .rejoined = [this](GroupMode) { print_joined(); }},
                        [this](error_code error) { on_joined(error); });
    const bool in_time = serve(context_.timeout ? context_.deadline() : Client::Deadline());
    running_.clear();
    const bool has_joined = subscriber_->has_joined();
    if (enough() || (command_.count == 0 && has_joined)) return 0;
    if (in_time) return 1;
    throw Failure(
        has_joined
            ? fmt::format("{} of {} replies were sent before --timeout expired", given_,
                          command_.count)
            : fmt::format(
                  "could not join {} in time: try a longer --timeout, or see `canopy doctor`",
                  command_.group));
  }

 private:
  // Returns false if the deadline comes first.
  bool serve(Client::Deadline deadline) {
    const auto is_over = [this] { return stop_requested() || enough(); };
    while (client_.run([&] { return is_over() || has_events_ || end_; }, deadline)) {
      if (stop_requested()) finish_requests();
      if (is_over()) return true;
      if (end_) about(command_.group, [this] { throw to_failure(end_); });
      take_events();
    }
    return false;
  }

  // Takes no more requests, and gives the running commands their grace. The end of the connection
  // passes the rest on to other responders.
  void finish_requests() {
    if (!subscriber_->has_joined()) return;
    subscriber_->subscription().drain();
    while ((!end_ || !running_.empty() || unacknowledged_ != 0) && !client_.hung_up() &&
           !stop_overdue())
      has_events_ ? take_events() : client_.wait_for_event();
  }

  void on_joined(error_code error) {
    end_ = error;
    if (error) return;
    print_joined();
    has_events_ = true;
  }

  void take_events() {
    has_events_ = false;
    const auto taken = subscriber_->queue().poll(parallel_max, [this] { has_events_ = true; });
    has_events_ |= taken.has_more;
    for (const Event& event : taken.events) {
      if (const auto* message = std::get_if<Message>(&event)) on(*message);
      if (const auto* ended = std::get_if<RequestEnded>(&event)) on(*ended);
      if (const auto* detached = std::get_if<Detached>(&event)) end_ = detached->reason;
    }
  }

  bool enough() const { return command_.count > 0 && given_ >= command_.count; }

  void watch_children() {
    children_.async_wait([this](boost::system::error_code error, int) {
      if (error) return;
      reap();
      watch_children();
    });
  }

  // One that is done leaves the map, and a signal may stand for several.
  void reap() {
    for (auto next = running_.begin(); next != running_.end();) {
      const auto child = next++;
      child->second->reap();
    }
  }

  json::object event(const char* name) const {
    json::object object;
    object["event"] = name;
    put_group(object, group_);
    return object;
  }

  void print_joined() const {
    if (!context_.json) return complain(fmt::format("joined {}, replies", command_.group));
    json::object object = event("joined");
    object["group_id"] = id_of(group_).to_hex();
    print_json(object);
  }

  // A request that is dropped without a reply is declined.
  void on(const Message& request) {
    // The daemon sends the next request before the last reply has been acknowledged.
    if (!request.request || (command_.count > 0 && given_ + unacknowledged_ >= command_.count))
      return;
    print_request(request);
    if (command_.text) return reply(request, 0, *command_.text);
    try {
      start(request);
    } catch (const Failure& failure) {
      complain(failure.what());
    }
  }

  void print_request(const Message& request) const {
    const std::string_view payload = request.payload.view();
    if (!context_.json) return print_line(escaped(payload));
    json::object object = event("request");
    object["id"] = to_json(request.id);
    object["to_one"] = request.anycast;
    object["reply_within_ms"] = request.request->within.count();
    put_headers(object, request.headers);
    put_bytes(object, "payload", payload);
    print_json(object);
  }

  void start(const Message& request) {
    running_[request.id] = std::make_unique<ShellCommand>(
        client_.io(), *command_.exec, mark_of(request.id), request.payload.view(),
        context_.payload_limit().bytes, [this, request](const ShellCommand::Result& result) {
          const auto child = running_.extract(request.id);  // lives until this is over
          if (!request.request->handle->over()) finish(request, result);
        });
  }

  void finish(const Message& request, const ShellCommand::Result& result) {
    // A service manager signals the commands too. Another responder can do better.
    if (stop_requested() && (result.status == 128 + SIGTERM || result.status == 128 + SIGINT))
      return;
    if (result.cut) {
      complain(fmt::format("{}: the command wrote more than {} bytes, and was killed",
                           command_.group, context_.payload_limit().bytes));
      return reply(request, cut_status, "the command's output exceeds the reply size limit");
    }
    reply(request, static_cast<std::uint32_t>(result.status), result.output);
  }

  void on(const RequestEnded& ended) {
    if (const auto child = running_.find(ended.id); child != running_.end()) child->second->kill();
    tell_end(ended.id, ended.reason);
  }

  void tell_end(const MessageId& id, error_code reason) const {
    const std::string name = fmt::format("{}-{}", short_id(id.publisher), id.sequence);
    if (!context_.json)
      return complain(fmt::format("{}: request {}: {}", command_.group, name, reason.message()));
    json::object object = event("ended");
    object["id"] = to_json(id);
    object["text"] = reason.message();
    print_json(object);
  }

  void reply(const Message& request, std::uint32_t status, std::string_view text) {
    ++unacknowledged_;
    client_.library().reply(
        request.request->handle, Payload(text), {command_.headers, status},
        client::posted<>(client_.io(), [this, id = request.id, status](error_code error) {
          --unacknowledged_;
          if (error) return tell_end(id, error);
          ++given_;
          if (!context_.json) return;
          json::object object = event("replied");
          object["id"] = to_json(id);
          object["status"] = status;
          print_json(object);
        }));
  }

  Context& context_;
  Client& client_ = context_.client;
  const ReplyCommand& command_;
  GroupName group_;
  StopSignals signals_;
  asio::signal_set children_;
  std::uint64_t given_ = 0;
  std::uint64_t unacknowledged_ = 0;  // replies
  bool has_events_ = false;
  error_code end_;  // of the subscription
  std::optional<Subscriber> subscriber_;
  std::map<MessageId, std::unique_ptr<ShellCommand>> running_;
};

int run_reply(Context& context, const ReplyCommand& command) {
  return Replying(context, command).run();
}

void declare_reply(Command& command) {
  auto& given = command.runs(run_reply);
  command.option("group", given.group, "NAME or NAME@CREATOR").required().value_name("GROUP");
  command.option("text", given.text, "The reply").value_name("TEXT");
  command.option("--exec", given.exec, "Shell command that produces the reply")
      .value_name("COMMAND");
  add_count(command, "--parallel", given.parallel,
            "Maximum number of concurrent requests (default 1)");
  add_count(command, "--count", given.count, "Exit after this many replies");
  command.option("--header", given.header_words, "A header of each reply; repeatable")
      .value_name("KEY=VALUE")
      .repeatable();
  command.check([&] {
    if (given.text.has_value() == given.exec.has_value())
      throw UsageError("reply: give one of TEXT and --exec COMMAND");
    if (given.parallel > parallel_max)
      throw UsageError("reply: --parallel must be at most " + std::to_string(parallel_max));
    given.headers = parse_headers("reply", given.header_words);
  });
  add_token(command, given);
  command.check([&] {
    if (looks_like_pattern(parse_group(given.group).name))
      warn_about("reply",
                 "'" + given.group + "' is taken as a literal name: reply has no wildcards");
  });
  command.footer(
      "Prints each request and replies with TEXT, or with the output of COMMAND (up to 1 MiB).\n"
      "/bin/sh runs COMMAND with the request on standard input. A non-zero exit status makes\n"
      "the reply a failure with that status.\n\n"
      "If the request expires or is cancelled, COMMAND is killed, along with every process that\n"
      "inherited its CANOPY_REQUEST environment variable. If COMMAND exits by itself, only the\n"
      "rest of its process group is killed.\n\n"
      "Several responders share a group's requests. Each handles up to --parallel at a time.");
}

const Registration reply_entry(Section::messages, 30, "reply", declare_reply,
                               "Join a group and reply to requests");

}  // namespace
}  // namespace canopy::tools
