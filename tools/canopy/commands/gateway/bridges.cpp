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

namespace canopy::tools {

namespace json = boost::json;

namespace {

struct BridgeCommand {
  std::string group;
  std::string queue;  // a name or URL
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
[[noreturn]] void throw_of_bridge(const Failure& failure, const std::string& group,
                                  const std::string& queue) {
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
      throw Failure(fmt::format("there is no bridge from {} to {}: see `canopy bridge list`, and "
                                "give the bridge's --filter if it has one",
                                group, name_of(queue)),
                    failure);
    case errc::limit:
      throw Failure("the daemon's bridge limit is reached: remove one with `canopy bridge remove`",
                    failure);
    default: throw failure;
  }
}

json::object call_for_bridge(const Context& context, const char* verb, const BridgeCommand& command,
                             json::object parameters, const std::string& token = {}) {
  require_utf8("the queue", command.queue);
  parameters["queue"] = command.queue;
  parameters["filter"] = command.filter;
  try {
    return call_verb(context, verb, parse_group(command.group), token, parameters);
  } catch (const Failure& failure) {
    throw_of_bridge(failure, with_filter(command.group, command.filter), command.queue);
  }
}

std::string state_of(const json::value& bridge) {
  if (std::string problem = text_in(bridge, "problem"); !problem.empty()) return problem;
  return bridge.at("joined").as_bool() ? "joined" : "joining";
}

std::string bridges_table(const json::array& bridges) {
  std::vector<std::vector<std::string>> rows{
      {"GROUP", "QUEUE", "SENT", "DUPLICATES", "LATE", "LOST", "REFUSED", "BACKLOG", "STATE"}};
  for (const json::value& bridge : bridges) {
    // A name alone means the daemon's region, also to `bridge remove`.
    std::vector<std::string> cells{
        with_filter(text_in(bridge, "group"), text_in(bridge, "filter")),
        text_in(bridge, names_region(text_in(bridge, "url")) ? "url" : "queue")};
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
                 fmt::format("bridged {} to {}\n", command.group, url));
  tell_of_another_host(command.queue, url);
  warn_of_idle_filter(context, command.group, {}, command.filter);
  if (!bridge.at("joined").as_bool())
    complain(fmt::format("the daemon has not joined {} yet and will keep trying: {}", command.group,
                         state_of(bridge)));
  else if (const std::string problem = text_in(bridge, "problem"); !problem.empty())
    complain(fmt::format("{}: {}", command.group, problem));
  return 0;
}

int run_bridge_remove(Context& context, const BridgeCommand& command) {
  call_for_bridge(context, "remove-bridge", command, {{"force", command.force}});
  const std::string queue = name_of(command.queue);
  context.report({{"removed", json::object{{"group", command.group}, {"queue", queue}}}},
                 fmt::format("removed the bridge from {} to {}\n", command.group, queue));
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
  add_group(command, given.group);
  command.option("queue", given.queue, "Name or URL, or topic:NAME").required().value_name("QUEUE");
  command
      .option("--filter", given.filter,
              "Of a durable group with --subjects, only the names that match")
      .check([](const std::string& text) { return std::string(pattern_error(text)); })
      .value_name("PATTERN");
}

void declare_bridge(Command& command) {
  command.footer(
      "A bridge copies each message of a group into a queue. The daemon needs a gateway, and\n"
      "stores its bridges with its queues: canopyd --gateway 127.0.0.1:9324 --data DIR.\n\n"
      "GROUP is NAME or NAME@CREATOR. QUEUE is a queue name or URL. To feed a topic instead,\n"
      "give topic:NAME or the topic's ARN.\n\n"
      "Examples:\n"
      "  canopy queue create jobs\n"
      "  canopy bridge add prices jobs\n"
      "  canopy publish prices 'ACME 12.50' --header source=nyse\n"
      "  canopy queue receive jobs --wait 20 --delete\n"
      "  canopy bridge list                          show delivery and loss counters\n"
      "  canopy bridge remove prices jobs\n\n"
      "A message has the attributes canopy.group, canopy.publisher, canopy.incarnation and\n"
      "canopy.sequence, and the publisher's headers as far as Amazon's rules allow. A body that\n"
      "is empty or not text is base64-encoded, with canopy.encoding=base64.\n");
}

const Registration bridge_entry(Section::gateway, 30, "bridge", declare_bridge,
                                "Subscribe queues to groups");

void declare_bridge_add(Command& command) {
  auto& given = command.runs(run_bridge_add);
  add_bridge_names(command, given);
  command.flag("--by-key", given.by_key, "A message's --key is its message group");
  command
      .option("--token-file", given.token_file,
              "With --server, a token that may join the group (default: that in CANOPY_TOKEN)")
      .value_name("FILE");
  command.footer(
      "Prints \"bridged\" once the bridge is stored and subscribed. Adding an existing bridge\n"
      "changes nothing. On a FIFO queue each publishing daemon gets its own message group.\n"
      "With --by-key each key does, whichever daemons its messages come from.");
}

const Registration bridge_add_entry("bridge", 10, "add", declare_bridge_add,
                                    "Subscribe a queue to a group");

void declare_bridge_list(Command& command) {
  command.runs(run_bridge_list);
  command.also_called("ls");
  command.footer(
      "SENT        messages written to the queue\n"
      "DUPLICATES  repeated messages that were discarded\n"
      "LATE        messages discarded because they were too old to check for duplicates\n"
      "LOST        messages of this group that the bridge missed, also while it was stopped.\n"
      "            A loss of unknown size counts as 1. Alert on this counter.\n"
      "REFUSED     payloads above the queue's MaximumMessageSize; the daemon's log names them\n"
      "BACKLOG     messages that still wait for the queue or topic\n"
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
      "The bridge first stores its backlog. That fails if the queue is full, or if the log of a\n"
      "durable group cannot be read. The queue and its messages stay. Deleting the queue removes\n"
      "its bridges, too.");
}

const Registration bridge_remove_entry("bridge", 30, "remove", declare_bridge_remove,
                                       "End a queue's subscription to a group");

}  // namespace
}  // namespace canopy::tools
