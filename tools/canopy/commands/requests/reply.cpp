// reply: joins a group and replies to requests, by a text or a command.
#include <csignal>
#include <map>
#include <memory>
#include <set>

#include <boost/asio/signal_set.hpp>
#include <fmt/format.h>

#include <canopy/pattern.hpp>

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
std::string mark_of(const control::MessageId& id) {
  return fmt::format("CANOPY_REQUEST={}-{:x}-{}", to_hex(id.publisher()), id.incarnation(),
                     id.sequence());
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

  int run() {
    context_.client.prefer_majority();
    Client::Deadline deadline;
    if (context_.timeout) deadline = std::chrono::steady_clock::now() + *context_.timeout;
    const bool in_time = context_.client.retry(
        DaemonService::groups, [&] { return serve(deadline); }, stop_requested, deadline);
    running_.clear();
    if (enough() || (command_.count == 0 && joined_)) return 0;
    if (in_time) return 1;
    throw Failure(
        joined_ ? fmt::format("{} of {} replies were sent before --timeout expired", given_,
                              command_.count)
                : fmt::format("could not join {} in time: try a longer --timeout", command_.group));
  }

 private:
  // Returns false if the deadline comes first.
  bool serve(Client::Deadline deadline) {
    reply_bytes_max_ = context_.payload_limit().bytes;
    auto request = control::group_request(&control::Request::mutable_join, group_, command_.token);
    request.header.mutable_join()->set_no_anycast(true);
    request.header.mutable_join()->set_requests(static_cast<std::uint32_t>(command_.parallel));
    // With a window, a daemon that stops waits for the replies. Requests do not count towards it.
    request.header.mutable_join()->set_work_window(1);
    join_ = context_.client.start(std::move(request), [this](const control::AnswerEnvelope& answer,
                                                             bool) { dispatch(answer); });
    try {
      const bool in_time =
          context_.client.run([this] { return stop_requested() || enough(); }, deadline);
      if (stop_requested() && takes_requests_) finish_requests();
      return in_time;
    } catch (const Failure&) {
      // Requests end with the subscription that they came by.
      running_.clear();
      ended_.clear();
      unacknowledged_ = 0;
      throw;
    }
  }

  // Takes no more requests, and gives the running commands their grace. The end of the connection
  // passes the rest on to other responders.
  void finish_requests() {
    control::Progress progress;
    control::WorkDone& work = *progress.add_work();
    work.set_join(join_);
    work.set_hand_back(true);
    Client& client = context_.client;
    if (!client.notify(control::request(&control::Request::mutable_progress, progress))) return;
    while ((takes_requests_ || !running_.empty() || unacknowledged_ != 0) && !client.hung_up() &&
           !stop_overdue()) {
      client.io().restart();
      client.io().run_one_for(std::chrono::milliseconds(50));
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

  void dispatch(const control::AnswerEnvelope& answer) {
    if (answer.header.has_handed_back() || answer.header.has_failure()) takes_requests_ = false;
    if (answer.header.has_failure() && joined_ && stop_requested()) return running_.clear();
    about(command_.group, [&] { throw_if_failure(answer); });
    if (answer.header.has_joined()) on(answer.header.joined());
    if (answer.header.has_message()) on(answer.header.message(), answer.content());
    if (answer.header.has_request_ended()) on(answer.header.request_ended());
  }

  void on(const control::Joined& joined) {
    joined_ = true;
    takes_requests_ = joined.takes_work_back();
    if (!context_.json) return complain(fmt::format("joined {}, replies", command_.group));
    json::object object = event("joined");
    object["group_id"] = to_hex(joined.group_id());
    print_json(object);
  }

  void on(const control::Message& message, const wire::Content& content) {
    if (!message.has_reply_within_ms() || enough()) return;
    // The daemon sends the next request before the last reply has been acknowledged.
    if (command_.count > 0 && given_ + unacknowledged_ >= command_.count)
      return decline(message.id());
    print_request(message, content);
    if (command_.text) return reply(message.id(), 0, *command_.text);
    try {
      start(message, content);
    } catch (const Failure& failure) {
      complain(failure.what());
      decline(message.id());
    }
  }

  void print_request(const control::Message& message, const wire::Content& content) const {
    const std::string_view payload = content.payload.view();
    if (!context_.json) return print_line(escaped(payload));
    json::object object = event("request");
    object["id"] = to_json(message.id());
    object["to_one"] = message.anycast();
    object["reply_within_ms"] = message.reply_within_ms();
    put_headers(object, content.headers);
    put_bytes(object, "payload", payload);
    print_json(object);
  }

  void start(const control::Message& message, const wire::Content& content) {
    running_[from_proto(message.id())] = std::make_unique<ShellCommand>(
        context_.client.io(), *command_.exec, mark_of(message.id()), content.payload.view(),
        reply_bytes_max_, [this, id = message.id()](const ShellCommand::Result& result) {
          const auto child = running_.extract(from_proto(id));  // lives until this is over
          if (ended_.erase(from_proto(id)) != 0) return;
          finish(id, result);
        });
  }

  void finish(const control::MessageId& id, const ShellCommand::Result& result) {
    // A service manager signals the commands too. Another responder can do better.
    if (stop_requested() && (result.status == 128 + SIGTERM || result.status == 128 + SIGINT))
      return decline(id);
    if (result.cut) {
      complain(fmt::format("{}: the command wrote more than {} bytes, and was killed",
                           command_.group, reply_bytes_max_));
      return reply(id, cut_status, "the command's output exceeds the reply size limit");
    }
    reply(id, static_cast<std::uint32_t>(result.status), result.output);
  }

  void on(const control::RequestEnded& ended) {
    const auto child = running_.find(from_proto(ended.id()));
    if (child != running_.end()) {
      ended_.insert(from_proto(ended.id()));
      child->second->kill();
    }
    tell_end(ended.id(), ended.text());
  }

  void tell_end(const control::MessageId& id, const std::string& text) const {
    const std::string name = fmt::format("{}-{}", short_id(id.publisher()), id.sequence());
    if (!context_.json)
      return complain(fmt::format("{}: request {}: {}", command_.group, name, text));
    json::object object = event("ended");
    object["id"] = to_json(id);
    object["text"] = text;
    print_json(object);
  }

  control::Reply reply_to(const control::MessageId& id) const {
    control::Reply reply;
    reply.set_join(join_);
    *reply.mutable_request() = id;
    return reply;
  }

  void decline(const control::MessageId& id) {
    control::Reply reply = reply_to(id);
    reply.set_decline(true);
    context_.client.start(
        control::request(&control::Request::mutable_reply, std::move(reply), content_body({}, {})),
        [](const control::AnswerEnvelope&, bool) {});
  }

  void reply(const control::MessageId& id, std::uint32_t status, std::string_view text) {
    control::Reply reply = reply_to(id);
    reply.set_status(status);
    ++unacknowledged_;
    context_.client.start(control::request(&control::Request::mutable_reply, std::move(reply),
                                           content_body(command_.headers, text)),
                          [this, id, status](const control::AnswerEnvelope& answer, bool) {
                            --unacknowledged_;
                            if (const auto* failure = control::get_if<control::Failure>(answer))
                              return tell_end(id, failure->text());
                            ++given_;
                            if (!context_.json) return;
                            json::object object = event("replied");
                            object["id"] = to_json(id);
                            object["status"] = status;
                            print_json(object);
                          });
  }

  Context& context_;
  const ReplyCommand& command_;
  wire::GroupName group_;
  StopSignals signals_;
  asio::signal_set children_;
  std::uint64_t join_ = 0;  // the request by which it has joined
  std::map<wire::MessageId, std::unique_ptr<ShellCommand>> running_;
  std::set<wire::MessageId> ended_;  // of these, those that nobody waits for
  std::uint64_t given_ = 0;
  std::uint64_t unacknowledged_ = 0;  // replies
  std::size_t reply_bytes_max_ = 0;
  bool joined_ = false;
  bool takes_requests_ = false;  // and the daemon can be asked to send no more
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
