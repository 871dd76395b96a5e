// bridge add, list and remove.
#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <canopy/error.hpp>
#include <canopy/pattern.hpp>

#include "base/text_reader.hpp"
#include "canopy/daemon/filter_check.hpp"
#include "canopy/daemon/queue_client.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"
#include "canopy/output/values.hpp"
#include "node/client/verb_results.hpp"
#include "node/convert/replay_text.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

// No queue's name has a colon, so a target with this prefix can only be a group.
constexpr std::string_view group_target_prefix = "group:";

struct BridgeCommand {
  bool feeds_group() const { return target.starts_with(group_target_prefix); }
  std::string group() const {
    return feeds_group() ? target.substr(group_target_prefix.size()) : source;
  }
  // A name or URL.
  const std::string& queue() const { return feeds_group() ? source : target; }
  std::string shown_source() const { return feeds_group() ? name_of(source) : source; }
  std::string shown_target() const { return feeds_group() ? target : name_of(target); }

  std::string source;
  std::string target;
  std::string from;
  std::string filter;
  std::string token_file;
  bool by_key = false;
  bool force = false;
};

// As the daemon describes it, with the group's creator, and without what does not apply.
json::object bridge_json(const Context& context, const json::value& bridge) {
  json::object object = bridge.as_object();
  put_group(object, client::group_in(cluster_name(context), bridge));
  for (const char* text : {"filter", "problem"})
    if (object.at(text).as_string().empty()) object.erase(text);
  if (!object.at("by_key").as_bool()) object.erase("by_key");
  return object;
}

std::string text_in(const json::value& bridge, const char* name) {
  return std::string(bridge.at(name).as_string());
}

std::string with_filter(const std::string& group, const std::string& filter) {
  return filter.empty() ? group : fmt::format("{} (filter {})", group, filter);
}

// With what to do about it, which depends on the names.
[[noreturn]] void throw_of_bridge(const Failure& failure, const BridgeCommand& command) {
  const std::string& queue = command.queue();
  switch (static_cast<errc>(failure.code())) {
    case errc::no_such_queue:
      if (queue.starts_with("topic:") || queue.find(":sns:") != std::string::npos)
        throw Failure(fmt::format("there is no topic {}: see `canopy topic ls`",
                                  queue.substr(queue.rfind(':') + 1)),
                      failure);
      throw Failure(fmt::format("there is no queue {0}: list queues with `canopy queue ls`, or "
                                "create it with `canopy queue create {0}`; for a queue in another "
                                "region, give its URL",
                                name_of(queue)),
                    failure);
    case errc::no_such_bridge:
      throw Failure(
          fmt::format("there is no bridge from {} to {}: see `canopy bridge list`, and "
                      "give the bridge's --filter if it has one",
                      with_filter(command.shown_source(), command.filter), command.shown_target()),
          failure);
    case errc::limit:
      throw Failure("the daemon's bridge limit is reached: remove one with `canopy bridge remove`",
                    failure);
    default: throw failure;
  }
}

json::object call_for_bridge(const Context& context, const char* verb, const BridgeCommand& command,
                             json::object parameters, const std::string& token = {}) {
  require_utf8("the queue", command.queue());
  parameters["queue"] = command.queue();
  if (command.feeds_group()) parameters["direction"] = "to_group";
  if (!command.from.empty()) parameters["from"] = command.from;
  parameters["filter"] = command.filter;
  try {
    return call_verb(context, verb, parse_group(command.group()), token, parameters);
  } catch (const Failure& failure) {
    throw_of_bridge(failure, command);
  }
}

std::string state_of(const json::value& bridge) {
  if (std::string problem = text_in(bridge, "problem"); !problem.empty()) return problem;
  if (bridge.at("direction") == "to_group") return "running";
  return bridge.at("joined").as_bool() ? "joined" : "joining";
}

std::string bridges_table(const json::array& bridges) {
  std::vector<std::vector<std::string>> rows{
      {"SOURCE", "TARGET", "SENT", "DUPLICATES", "LATE", "LOST", "REFUSED", "BACKLOG", "STATE"}};
  for (const json::value& bridge : bridges) {
    // A name alone means the daemon's region, also to `bridge remove`.
    std::vector<std::string> cells{
        with_filter(text_in(bridge, "group"), text_in(bridge, "filter")),
        text_in(bridge, names_region(text_in(bridge, "url")) ? "url" : "queue")};
    if (bridge.at("direction") == "to_group")
      cells = {cells[1], std::string(group_target_prefix) + cells[0]};
    for (const char* count : {"sent", "duplicates", "late", "lost", "refused", "backlog"})
      cells.push_back(std::to_string(listed_number(bridge, count)));
    cells.push_back(state_of(bridge));
    rows.push_back(std::move(cells));
  }
  return table(rows);
}

int run_bridge_add(Context& context, const BridgeCommand& command) {
  const std::string token(
      context.client.address().server ? trim_blanks(presented_token(command.token_file)) : "");
  const json::value bridge =
      call_for_bridge(context, "add-bridge", command, {{"by_key", command.by_key}}, token);
  if (command.by_key && !bridge.at("by_key").as_bool())
    throw Failure(
        "this bridge exists without --by-key: remove it with `canopy bridge remove` first");
  const std::string url = text_in(bridge, "url");
  context.report(bridge_json(context, bridge),
                 command.feeds_group() ? fmt::format("bridged {} to {}\n", url, command.target)
                                       : fmt::format("bridged {} to {}\n", command.source, url));
  tell_of_another_host(command.queue(), url);
  warn_of_idle_filter(context, command.group(), {}, command.filter);
  if (!command.from.empty() && bridge.as_object().contains("existed"))
    complain("the bridge exists and keeps its position: for --from to apply, remove it first");
  if (!bridge.at("joined").as_bool())
    complain(fmt::format("the daemon has not joined {} yet and will keep trying: {}",
                         command.group(), state_of(bridge)));
  else if (const std::string problem = text_in(bridge, "problem"); !problem.empty())
    complain(fmt::format("{}: {}", command.group(), problem));
  return 0;
}

int run_bridge_remove(Context& context, const BridgeCommand& command) {
  call_for_bridge(context, "remove-bridge", command, {{"force", command.force}});
  context.report(
      {{"removed", json::object{{"group", command.group()}, {"queue", name_of(command.queue())}}}},
      fmt::format("removed the bridge from {} to {}\n", command.shown_source(),
                  command.shown_target()));
  return 0;
}

int run_bridge_list(Context& context) {
  const json::array bridges = call_verb(context, "bridges", {}, {}).at("bridges").as_array();
  json::array list;
  for (const json::value& bridge : bridges) list.push_back(bridge_json(context, bridge));
  context.report({{"bridges", list}}, bridges_table(bridges));
  const QueueScope daemons_own;
  return QueueClient(context, daemons_own, "").reaches_all_storage("bridges") ? 0 : 1;
}

void add_bridge_names(Command& command, BridgeCommand& given) {
  command.option("source", given.source, "A group, or a queue if the target is a group")
      .required()
      .value_name("SOURCE");
  command.option("target", given.target, "A queue, topic:NAME or group:NAME")
      .required()
      .value_name("TARGET");
  command.check([&given] { parse_group(given.group()); });
  command
      .option("--filter", given.filter,
              "Of a durable group with --subjects, only the names that match")
      .check([](const std::string& text) { return std::string(pattern_error(text)); })
      .value_name("PATTERN");
}

void declare_bridge(Command& command) {
  command.footer(
      "A bridge copies each message of a group into a queue or topic, or moves each message of a\n"
      "queue into a group. The daemon needs a gateway, and stores its bridges with its queues:\n"
      "canopyd --gateway 127.0.0.1:9324 --data DIR.\n\n"
      "A group is NAME or NAME@CREATOR, with group: before it as a target. A queue is a name or\n"
      "URL, and a topic is topic:NAME or its ARN.\n\n"
      "Examples:\n"
      "  canopy queue create jobs\n"
      "  canopy bridge add prices jobs\n"
      "  canopy publish prices 'ACME 12.50' --header source=nyse\n"
      "  canopy queue receive jobs --wait 20 --delete\n"
      "  canopy bridge list                          show delivery and loss counters\n"
      "  canopy bridge remove prices jobs\n"
      "  canopy bridge add jobs group:results        the queue feeds the group\n\n"
      "In a queue, a message has the attributes canopy.group, canopy.publisher,\n"
      "canopy.incarnation and canopy.sequence, and the publisher's headers as far as Amazon's\n"
      "rules allow. A body that is empty or not text is base64-encoded, with\n"
      "canopy.encoding=base64. From a durable group, it also has canopy.position.\n");
}

const Registration bridge_entry(Section::gateway, 30, "bridge", declare_bridge,
                                "Connect groups and queues");

void declare_bridge_add(Command& command) {
  auto& given = command.runs(run_bridge_add);
  add_bridge_names(command, given);
  command.option("--from", given.from, "Start here in the log of a durable group")
      .check([](const std::string& text) {
        return ReplayStart::parse(text) ? "" : "give " + std::string(node::replay_start_forms);
      })
      .value_name("earliest|POSITION|TIME");
  command.flag("--by-key", given.by_key, "A message's --key is its message group");
  command
      .option("--token-file", given.token_file,
              "With --server, a token that may join the source group, or publish to the target "
              "group (default: that in CANOPY_TOKEN)")
      .value_name("FILE");
  command.footer(
      "Prints \"bridged\" once the bridge is stored and subscribed. Adding an existing bridge\n"
      "changes nothing. On a FIFO queue each publishing daemon gets its own message group.\n"
      "With --by-key each key does, whichever daemons its messages come from.\n\n"
      "A bridge into a group deletes a message once a log has stored it, or a subscriber's daemon\n"
      "has confirmed it. Until then it waits in the queue. A bridge that would close a loop\n"
      "through a queue is refused.");
}

const Registration bridge_add_entry("bridge", 10, "add", declare_bridge_add,
                                    "Feed a queue from a group, or a group from a queue");

void declare_bridge_list(Command& command) {
  command.runs(run_bridge_list);
  command.also_called("ls");
  command.footer(
      "SENT        messages written to the queue, or acknowledged by the group\n"
      "DUPLICATES  repeated messages that were discarded\n"
      "LATE        messages discarded because they were too old to check for duplicates\n"
      "LOST        messages of this group that the bridge missed, also while it was stopped.\n"
      "            A loss of unknown size counts as 1. Alert on this counter.\n"
      "REFUSED     messages that are too large for the group, and stay in the queue\n"
      "BACKLOG     messages that still wait for the target\n"
      "Counters survive restarts. --json also counts base64-encoded bodies (encoded) and\n"
      "headers that could not become attributes (headers_left_out).");
}

const Registration bridge_list_entry("bridge", 20, "list", declare_bridge_list,
                                     "List bridges and their counters");

void declare_bridge_remove(Command& command) {
  auto& given = command.runs(run_bridge_remove);
  add_bridge_names(command, given);
  command.flag("--force", given.force, "Discard the messages that cannot be stored first");
  command.also_called("rm");
  command.footer(
      "A bridge from a group first stores its backlog. That fails if the queue is full, or if the\n"
      "log of a durable group cannot be read. The queue and its messages stay. Deleting the queue\n"
      "removes its bridges, too.");
}

const Registration bridge_remove_entry("bridge", 30, "remove", declare_bridge_remove,
                                       "Remove a bridge");

}  // namespace
}  // namespace canopy::tools
