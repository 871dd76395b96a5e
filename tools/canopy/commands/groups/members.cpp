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

MemberCount count_members(const Context& context, const MembersCommand& command) {
  return about(command.group, [&] {
    return context.ask<MemberCount>(client::member_count, group_of(context, command.group),
                                    command.token);
  });
}

void print_count(const Context& context, const MembersCommand& command, const MemberCount& count) {
  json::object object{{"members", count.members}, {"complete", count.complete}};
  put_group(object, group_of(context, command.group));
  context.report(object, member_count_text(count.members, count.complete) + '\n');
}

// Until a signal comes, or the time is over.
int watch(Context& context, const MembersCommand& command) {
  Client& client = context.client;
  Client::Deadline end;
  if (context.timeout) end = std::chrono::steady_clock::now() + *context.timeout;
  const StopSignals signals(client.io());
  std::optional<MemberCount> shown;
  while (true) {
    const auto count = client.retry(
        DaemonService::groups, [&] { return count_members(context, command); }, stop_requested,
        end);
    if (!shown || count.members != shown->members || count.complete != shown->complete)
      print_count(context, command, count);
    shown = count;
    const auto next = std::chrono::steady_clock::now() + watch_interval;
    client.run([&] { return stop_requested() || client.hung_up(); },
               std::min(next, end.value_or(next)));
    if (stop_requested() || (end && std::chrono::steady_clock::now() >= *end)) return 0;
  }
}

int run_members(Context& context, const MembersCommand& command) {
  if (command.watch) return watch(context, command);
  print_count(context, command, count_members(context, command));
  return 0;
}

void declare_members(Command& command) {
  auto& given = command.runs(run_members);
  add_group(command, given.group);
  add_token(command, given);
  command.flag("--watch", given.watch, "Poll every second and print each change");
  command.footer(
      "A member is a daemon with a subscriber that gets the name, as `canopy subscribers` lists\n"
      "them. The count is marked \"about\" while the tree changes, or if a peer has been lost.\n"
      "If joining is restricted, you need the right to join, or to be listed as a publisher\n"
      "or manager. Use `canopy join --presence` to follow arrivals and departures.");
}

const Registration members_entry(Section::groups, 60, "members", declare_members,
                                 "Count the daemons that have subscribers of a name");

}  // namespace
}  // namespace canopy::tools
