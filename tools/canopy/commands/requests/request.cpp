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
using namespace std::chrono_literals;

namespace {

struct RequestCommand : GroupCommand {
  std::string text;           // "-": from standard input
  bool all = false;           // members; else one
  std::uint64_t replies = 0;  // that are wanted; 0: one, or of all as many as come
  std::vector<std::string> header_words;
  wire::Headers headers;
};

constexpr std::uint64_t replies_max = 1000;  // that the daemon keeps
// The daemon keeps the deadline; this is how long its answer may take then.
constexpr Duration grace = 5s;

// A terminal gets the reply's own lines and tabs. Anything else gets one escaped line.
std::vector<std::string> reply_lines(std::string_view payload, int descriptor) {
  if (::isatty(descriptor) == 0) return {escaped(payload)};
  std::vector<std::string> lines(1);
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
    const Buffer body =
        content_body(command_.headers,
                     command_.text == "-" ? read_input(context_.payload_limit()) : command_.text);
    auto request =
        control::group_request(&control::Request::mutable_ask, group_, command_.token, body);
    control::Ask& ask = *request.header.mutable_ask();
    ask.set_to_all(command_.all);
    ask.set_replies(static_cast<std::uint32_t>(command_.replies));
    if (context_.timeout)
      ask.set_within_ms(
          control::to_ms(std::chrono::ceil<std::chrono::milliseconds>(*context_.timeout)));
    context_.client.start(std::move(request), [this](const control::AnswerEnvelope& answer, bool) {
      about(command_.group, [&] { throw_if_failure(answer); });
      if (const auto* replied = control::get_if<control::Replied>(answer))
        on(*replied, answer.content());
    });
    const bool in_time =
        context_.client.run([this] { return ended_ || stop_requested(); }, deadline());
    if (stop_requested()) return 1;  // the end of the connection cancels the request
    if (!in_time) throw Failure("the daemon did not answer in time: check it with `canopy status`");
    return status();
  }

 private:
  Client::Deadline deadline() const {
    if (!context_.timeout) return std::nullopt;
    return std::chrono::steady_clock::now() + *context_.timeout + grace;
  }

  void on(const control::Replied& replied, const wire::Content& content) {
    if (!replied.has_peer()) {
      ended_ = replied;
      if (context_.json) print_end(replied);
      return;
    }
    ++(replied.status() == 0 ? good_ : failed_);
    repliers_.insert(replied.peer().id());
    if (context_.json) return print_reply(replied, content);
    std::string_view payload = content.payload.view();
    // Lines are for people, and where there are several; else it is a command's output.
    const bool as_it_is = !command_.all && ::isatty(STDOUT_FILENO) == 0;
    if (as_it_is && replied.status() == 0) return print(payload);
    // Commands end what they print with the end of a line.
    if (payload.ends_with('\n')) payload.remove_suffix(1);
    const std::string& peer = replied.peer().name();
    if (replied.status() == 0) {
      for (const std::string& line : reply_lines(payload, STDOUT_FILENO))
        print_line(command_.all ? fmt::format("{}\t{}", peer, line) : line);
      return;
    }
    std::string lead = fmt::format("{}: {} has failed with status {}{}", command_.group, peer,
                                   replied.status(), payload.empty() ? "" : ": ");
    for (const std::string& line : reply_lines(payload, STDERR_FILENO))
      complain(std::exchange(lead, "  ") + line);
  }

  void print_reply(const control::Replied& replied, const wire::Content& content) const {
    json::object object;
    object["event"] = "reply";
    put_group(object, group_);
    object["id"] = to_json(replied.id());
    object["peer"] = to_json(replied.peer());
    object["status"] = replied.status();
    put_headers(object, content.headers);
    put_bytes(object, "payload", content.payload.view());
    print_json(object);
  }

  void print_end(const control::Replied& end) const {
    json::object object;
    object["event"] = "end";
    put_group(object, group_);
    object["id"] = to_json(end.id());
    if (end.has_members()) object["members"] = end.members();
    if (command_.all) object["complete"] = end.complete();
    object["declined"] = end.declined();
    object["dropped"] = end.dropped();
    print_json(object);
  }

  int status() const {
    if (ended_->error() != 0)
      throw Failure(fmt::format("{}: {}", command_.group, problem()), ended_->error());
    if (ended_->dropped() != 0)
      complain(fmt::format("{}: {} more replies were dropped", command_.group, ended_->dropped()));
    if (command_.all && command_.replies == 0 && !ended_->complete())
      complain(fmt::format("{}: {}", command_.group, incompleteness()));
    if (good_ < command_.replies)
      throw Failure(fmt::format("{}: {} of {} replies arrived, and all responders have finished",
                                command_.group, good_, command_.replies));
    const bool enough = command_.replies != 0;
    return good_ != 0 && (enough || failed_ == 0) ? 0 : 1;
  }

  std::string incompleteness() const {
    if (!ended_->has_members() || repliers_.size() + ended_->declined() < ended_->members())
      return "not every member has replied in time";
    return "all known members have answered; after a recent failure, others may still be rejoining";
  }

  std::string problem() const {
    const auto error = static_cast<errc>(ended_->error());
    if (error == errc::too_large && ended_->dropped() == 0)
      return "the request is too large: it has " + context_.payload_limit().text();
    if (error == errc::timed_out && good_ != 0)
      return fmt::format("{} of {} replies arrived before the deadline", good_,
                         std::max<std::uint64_t>(command_.replies, 1));
    if (error == errc::timed_out)
      return "no reply before the deadline: start a responder with `canopy reply`, or raise "
             "--timeout";
    if (error == errc::no_member && ended_->declined() != 0)
      return "no member replied: all responders declined, or none is running (see `canopy reply`)";
    if (error == errc::no_member)
      return "no member took the request: all responders are busy, or none is running (see `canopy "
             "reply`)";
    return ended_->text();
  }

  Context& context_;
  const RequestCommand& command_;
  std::set<std::string> repliers_;  // the ids of their peers
  wire::GroupName group_;
  StopSignals signals_;
  std::optional<control::Replied> ended_;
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
  add_token(command, given, &control::AccessRights::publish);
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
