// members, and what join --presence prints.
#include "canopy/output/presence.hpp"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include "canopy/commands.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

using MemberNames = google::protobuf::RepeatedPtrField<control::MemberName>;

constexpr auto watch_interval = std::chrono::seconds(1);

// "+2: b and 1 more", or nothing.
std::string changes_text(char sign, const MemberNames& names, std::uint64_t more) {
  if (names.empty() && more == 0) return "";
  std::string text = fmt::format("{}{}", sign, static_cast<std::uint64_t>(names.size()) + more);
  for (const control::MemberName& name : names)
    text += (&name == &names[0] ? ": " : ", ") + name.name();
  if (!names.empty() && more != 0) text += fmt::format(" and {} more", more);
  return text;
}

json::array list_of(const MemberNames& names) {
  json::array list;
  for (const control::MemberName& name : names)
    list.push_back(json::object{{"id", to_hex(name.id())}, {"name", name.name()}});
  return list;
}

void print_count(const Context& context, const control::MemberCount& count) {
  if (!context.json) return print_line(member_count_text(count.members(), count.complete()));
  json::object object;
  put_group(object, from_proto(count.group()));
  object["members"] = count.members();
  object["complete"] = count.complete();
  print_json(object);
}

control::MemberCount ask_for_count(Context& context, const std::string& group,
                                   const control::RequestEnvelope& question) {
  return about(group, [&] {
    return context.client.ask<control::MemberCount>(question, context.deadline());
  });
}

// Until a signal comes, or the time is over.
int watch(Context& context, const std::string& group, const control::RequestEnvelope& question) {
  Client& client = context.client;
  Client::Deadline end;
  if (context.timeout) end = std::chrono::steady_clock::now() + *context.timeout;
  const StopSignals signals(client.io());
  std::optional<control::MemberCount> shown;
  while (true) {
    const auto count = context.reconnector.retry(
        DaemonService::groups, [&] { return ask_for_count(context, group, question); },
        stop_requested, end);
    if (!shown || count.members() != shown->members() || count.complete() != shown->complete())
      print_count(context, count);
    shown = count;
    const auto next = std::chrono::steady_clock::now() + watch_interval;
    client.run([&] { return stop_requested() || client.hung_up(); },
               std::min(next, end.value_or(next)));
    if (stop_requested() || (end && std::chrono::steady_clock::now() >= *end)) return 0;
  }
}

}  // namespace

std::string member_count_text(std::uint64_t members, bool complete) {
  return fmt::format("{}{} member{}", complete ? "" : "about ", members, members == 1 ? "" : "s");
}

std::string text_of(const control::Presence& presence) {
  const std::string joined = changes_text('+', presence.joined(), presence.more_joined());
  const std::string left = changes_text('-', presence.left(), presence.more_left());
  std::string text = member_count_text(presence.members(), presence.complete());
  if (joined.empty() && left.empty()) return text;
  return fmt::format("{} ({}{}{})", text, joined, joined.empty() || left.empty() ? "" : "; ", left);
}

void put_presence(json::object& object, const control::Presence& presence) {
  object["members"] = presence.members();
  object["complete"] = presence.complete();
  object["joined"] = list_of(presence.joined());
  object["left"] = list_of(presence.left());
  object["more_joined"] = presence.more_joined();
  object["more_left"] = presence.more_left();
}

int run(Context& context, const MembersCommand& command) {
  const auto question = control::group_request(&control::Request::mutable_members,
                                               group_of(context, command.group), command.token);
  if (command.watch) return watch(context, command.group, question);
  print_count(context, ask_for_count(context, command.group, question));
  return 0;
}

}  // namespace canopy::tools
