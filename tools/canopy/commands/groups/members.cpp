// members: counts a group's members, once or until it is stopped.
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/presence.hpp"
#include "canopy/output/values.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

struct MembersCommand : GroupCommand {
  bool watch = false;
};

constexpr auto watch_interval = std::chrono::seconds(1);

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
  return about(group, [&] { return context.ask<control::MemberCount>(question); });
}

// Until a signal comes, or the time is over.
int watch(Context& context, const std::string& group, const control::RequestEnvelope& question) {
  Client& client = context.client;
  Client::Deadline end;
  if (context.timeout) end = std::chrono::steady_clock::now() + *context.timeout;
  const StopSignals signals(client.io());
  std::optional<control::MemberCount> shown;
  while (true) {
    const auto count = context.client.retry(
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

int run_members(Context& context, const MembersCommand& command) {
  const auto question = control::group_request(&control::Request::mutable_members,
                                               group_of(context, command.group), command.token);
  if (command.watch) return watch(context, command.group, question);
  print_count(context, ask_for_count(context, command.group, question));
  return 0;
}

void declare_members(Command& command) {
  auto& given = command.runs(run_members);
  add_group(command, given.group);
  add_token(command, given);
  command.flag("--watch", given.watch, "Poll every second and print each change");
  command.footer(
      "A member is a daemon with at least one subscriber. The count is marked \"about\" for a\n"
      "few seconds after the tree changes shape, and for a minute after a peer is lost.\n"
      "If joining is restricted, you need the right to join, or to be listed as a publisher\n"
      "or manager. Use `canopy join --presence` to follow arrivals and departures.");
}

const Registration members_entry(Section::groups, 60, "members", declare_members,
                                 "Count the members of a group");

}  // namespace
}  // namespace canopy::tools
