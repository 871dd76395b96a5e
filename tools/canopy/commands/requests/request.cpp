// request: a message to members of a group, and their replies.
#include <algorithm>
#include <chrono>
#include <optional>
#include <set>

#include <fmt/format.h>
#include <unistd.h>

#include <canopy/error.hpp>

#include "canopy/input/input.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

struct RequestCommand : GroupCommand {
  std::string text;           // "-": from standard input
  bool all = false;           // members; else one
  std::uint64_t replies = 0;  // that are wanted; 0: one, or of all as many as come
  std::vector<std::string> header_words;
  wire::Headers headers;
};

constexpr std::uint64_t replies_max = 1000;  // that the daemon keeps

// A terminal gets the reply's own lines and tabs. Anything else gets one escaped line.
std::vector<std::string> reply_lines(std::string_view payload, int descriptor) {
  std::vector<std::string> lines(1);
  if (::isatty(descriptor) == 0) {
    append_escaped(lines.back(), payload);
    return lines;
  }
  while (true) {
    const std::size_t end = payload.find_first_of("\t\n");
    const bool is_tab = end != std::string_view::npos && payload[end] == '\t';
    std::string_view piece = payload.substr(0, end);
    if (!is_tab && piece.ends_with('\r')) piece.remove_suffix(1);
    lines.back() += escaped(piece) + (is_tab ? "\t" : "");
    if (end == std::string_view::npos) return lines;
    if (!is_tab) lines.emplace_back();
    payload.remove_prefix(end + 1);
  }
}

class Requesting {
 public:
  Requesting(Context& context, const RequestCommand& command)
      : context_(context),
        command_(command),
        group_(group_of(context, command.group)),
        signals_(context.client.io()) {}

  int run() {
    RequestOptions options{.to = command_.all ? Audience::all : Audience::one,
                           .headers = command_.headers,
                           .replies = command_.replies,
                           .token = command_.token};
    if (context_.timeout)
      options.within = std::chrono::ceil<std::chrono::milliseconds>(*context_.timeout);
    const Payload payload(command_.text == "-" ? read_input(context_.payload_limit())
                                               : command_.text);
    context_.client.library().request(
        group_, payload, options, std::make_shared<wire::MessageId>(),
        client::posted<RequestResult>(context_.client.io(),
                                      [this](error_code error, RequestResult result) {
                                        error_ = error;
                                        ended_ = std::move(result);
                                      }));
    context_.client.run([this] { return ended_ || stop_requested(); }, {});
    if (!ended_) return 1;  // the end of the connection cancels the request
    for (const Reply& reply : ended_->replies) on(reply);
    if (context_.json && ended_->id != MessageId()) print_end(*ended_);
    return status();
  }

 private:
  void on(const Reply& reply) {
    ++(reply.status == 0 ? good_ : failed_);
    repliers_.insert(reply.peer.id);
    if (context_.json) return print_reply(reply);
    std::string_view payload = reply.payload.view();
    // Lines are for people, and where there are several; else it is a command's output.
    const bool as_it_is = !command_.all && ::isatty(STDOUT_FILENO) == 0;
    if (as_it_is && reply.status == 0) return print(payload);
    // Commands end what they print with the end of a line.
    if (payload.ends_with('\n')) payload.remove_suffix(1);
    const std::string& peer = reply.peer.name;
    if (reply.status == 0) {
      for (const std::string& line : reply_lines(payload, STDOUT_FILENO))
        print_line(command_.all ? fmt::format("{}\t{}", peer, line) : line);
      return;
    }
    std::string lead =
        fmt::format("{}: {} has failed with status {}", command_.group, peer, reply.status);
    for (const auto& [key, value] : reply.headers)
      if (key == "Nats-Service-Error") lead += fmt::format(" ({})", value);
    if (!payload.empty()) lead += ": ";
    for (const std::string& line : reply_lines(payload, STDERR_FILENO))
      complain(std::exchange(lead, "  ") + line);
  }

  void print_reply(const Reply& reply) const {
    json::object object;
    object["event"] = "reply";
    put_group(object, group_);
    object["id"] = to_json(ended_->id);
    object["peer"] = to_json(reply.peer);
    object["status"] = reply.status;
    put_headers(object, reply.headers);
    put_bytes(object, "payload", reply.payload.view());
    print_json(object);
  }

  void print_end(const RequestResult& end) const {
    json::object object;
    object["event"] = "end";
    put_group(object, group_);
    object["id"] = to_json(end.id);
    if (end.members) object["members"] = *end.members;
    if (command_.all) object["complete"] = end.complete;
    object["declined"] = end.declined;
    object["dropped"] = end.dropped;
    print_json(object);
  }

  int status() const {
    if (error_) throw Failure(fmt::format("{}: {}", command_.group, problem()), to_failure(error_));
    if (ended_->dropped != 0)
      complain(fmt::format("{}: {} more replies were dropped", command_.group, ended_->dropped));
    if (command_.all && command_.replies == 0 && !ended_->complete)
      complain(fmt::format("{}: {}", command_.group, incompleteness()));
    if (good_ < command_.replies)
      throw Failure(fmt::format("{}: {} of {} replies arrived, and all responders have finished",
                                command_.group, good_, command_.replies));
    const bool enough = command_.replies != 0;
    return good_ != 0 && (enough || (failed_ == 0 && !lacks_reply())) ? 0 : 1;
  }

  // Whether it is certain that a responder has not answered a request to all.
  bool lacks_reply() const {
    return command_.all && !ended_->complete &&
           repliers_.size() + ended_->declined < ended_->members.value_or(0);
  }

  std::string incompleteness() const {
    if (!ended_->members || repliers_.size() + ended_->declined < *ended_->members)
      return "not every member has replied in time";
    return "all known members have answered; after a recent failure, others may still be rejoining";
  }

  std::string problem() const {
    const auto error = static_cast<errc>(error_.value());
    if (error == errc::too_large && ended_->dropped == 0)
      return "the request is too large: it has " + context_.payload_limit().text();
    if (error == errc::timed_out && good_ != 0)
      return fmt::format("{} of {} replies arrived before the deadline", good_,
                         std::max<std::uint64_t>(command_.replies, 1));
    if (error == errc::timed_out)
      return "no reply before the deadline: start a responder with `canopy reply`, or raise "
             "--timeout";
    if (error == errc::no_member && ended_->declined != 0)
      return "no member replied: all responders declined, or none is running (see `canopy reply`)";
    if (error == errc::no_member)
      return "no member took the request: all responders are busy, or none is running (see `canopy "
             "reply`)";
    return error_.message();
  }

  Context& context_;
  const RequestCommand& command_;
  std::set<Key> repliers_;  // the ids of their peers
  GroupName group_;
  StopSignals signals_;
  std::optional<RequestResult> ended_;
  error_code error_;
  // Replies, by what they say of themselves.
  std::uint64_t good_ = 0;
  std::uint64_t failed_ = 0;
};

int run_request(Context& context, const RequestCommand& command) {
  return Requesting(context, command).run();
}

void declare_request(Command& command) {
  auto& given = command.runs(run_request);
  command.option("group", given.group, "NAME or NAME@CREATOR").required().value_name("GROUP");
  const cli::Option text =
      command.option("text", given.text, "The message, or - for standard input").value_name("TEXT");
  command.flag("--all", given.all, "Ask all members");
  add_count(command, "--replies", given.replies,
            "With --all: exit after this many successful replies");
  command.option("--header", given.header_words, "A header of the message; repeatable")
      .value_name("KEY=VALUE")
      .repeatable();
  command.check([&given, text] {
    if (!text.given())
      throw UsageError("request: no message: give its text, or - for standard input");
    if (given.replies > 1 && !given.all)
      throw UsageError("request: more than one reply needs --all");
    if (given.replies > replies_max)
      throw UsageError("request: --replies must be at most " + std::to_string(replies_max));
    given.headers = parse_headers("request", given.header_words);
  });
  add_token(command, given, &AccessList::publish);
  command.check([&] { parse_group(given.group); });
  command.footer(
      "The request goes to one nearby responder (see canopy reply) that is not busy. If that one\n"
      "declines or fails, the next is tried. With --all it goes to every member, and the command\n"
      "exits when all have finished, or after --replies successful replies. The deadline is\n"
      "--timeout (10 s; 30 s with canopyd --profile wan). Ctrl-C cancels the request.\n\n"
      "The reply is written unchanged to a file or pipe. On a terminal, it is escaped.\n"
      "With --all, each line has the peer's name, a tab and the escaped reply. --json preserves\n"
      "all bytes. The exit status is 1 if there is no reply or a failed one; with --replies, if\n"
      "too few succeed.\n\n"
      "Examples:\n"
      "  canopy reply upper --exec 'tr a-z A-Z'     in another terminal, on any peer\n"
      "  canopy request upper 'hello'\n"
      "  canopy request load '' --all --json");
}

const Registration request_entry(Section::messages, 40, "request", declare_request,
                                 "Send a request to one or all responders and print the replies");

}  // namespace
}  // namespace canopy::tools
