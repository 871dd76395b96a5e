// request: a message to members of a group, and their replies.
#include <algorithm>
#include <chrono>
#include <optional>
#include <set>

#include <fmt/format.h>
#include <unistd.h>

#include <canopy/error.hpp>

#include "canopy/commands.hpp"
#include "canopy/input/input.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {

namespace json = boost::json;
using namespace std::chrono_literals;

namespace {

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

}  // namespace

int run(Context& context, const RequestCommand& command) {
  return Requesting(context, command).run();
}

}  // namespace canopy::tools
