// bridge add, list and remove.
#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <canopy/error.hpp>

#include "base/text_reader.hpp"
#include "canopy/commands.hpp"
#include "canopy/daemon/filter_check.hpp"
#include "canopy/daemon/queue_client.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/values.hpp"

namespace canopy::tools {

namespace json = boost::json;

namespace {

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

template <class Answer>
Answer ask_of_bridge(Context& context, control::BridgeName* (control::Request::*verb)(),
                     const auto& command, const std::string& token = {}) {
  const std::string& group = command.group;
  const std::string& queue = command.queue;
  const std::string& filter = command.filter;
  if (!filter.empty()) context.client.require_log_labels("--filter", context.deadline());
  control::BridgeName name;
  name.set_filter(filter);
  if constexpr (requires { command.by_key; }) name.set_by_key(command.by_key);
  *name.mutable_group() = control::to_proto(parse_group(group));
  name.set_queue(queue);
  auto request = control::request(verb, std::move(name));
  request.header.set_group_token(token);
  try {
    return context.client.ask<Answer>(std::move(request), context.deadline());
  } catch (const Failure& failure) {
    throw_of_bridge(failure, with_filter(group, filter), queue);
  }
}

std::string state_of(const control::Bridge& bridge) {
  if (!bridge.problem().empty()) return bridge.problem();
  return bridge.joined() ? "joined" : "joining";
}

void print_bridges(const control::Bridges& all, const std::string& cluster) {
  std::vector<std::vector<std::string>> rows{{"GROUP", "QUEUE", "SENT", "DUPLICATES", "LATE",
                                              "UNSEEN", "LOST", "REFUSED", "BACKLOG", "STATE"}};
  for (const control::Bridge& bridge : all.bridges()) {
    const control::BridgeCounts& counts = bridge.counts();
    // A name alone means the daemon's region, also to `bridge remove`.
    const std::string& queue =
        names_region(bridge.queue_url()) ? bridge.queue_url() : bridge.queue();
    rows.push_back({with_filter(display_name(from_proto(bridge.group()), cluster), bridge.filter()),
                    queue, std::to_string(counts.sent()), std::to_string(counts.duplicates()),
                    std::to_string(counts.late()), std::to_string(counts.unseen()),
                    std::to_string(counts.lost()), std::to_string(counts.refused()),
                    std::to_string(bridge.backlog()), state_of(bridge)});
  }
  print(table(rows));
}

int run(Context& context, const BridgeAdd& command) {
  require_utf8("the queue", command.queue);
  if (command.by_key && !context.client.version(context.deadline()).bridge_keys())
    throw Failure("this daemon does not support --by-key: upgrade canopyd");
  const std::string token(
      context.client.address().server ? trim_blanks(presented_token(command.token_file)) : "");
  const auto added = ask_of_bridge<control::Bridges>(context, &control::Request::mutable_add_bridge,
                                                     command, token);
  if (added.bridges().empty())
    throw Failure(
        "unexpected response from the daemon: check that canopy and canopyd have the same version");
  const control::Bridge& bridge = added.bridges(0);
  if (command.by_key && !bridge.by_key())
    throw Failure(
        "this bridge exists without --by-key: remove it with `canopy bridge remove` first");
  if (context.json)
    print_json(to_json(bridge));
  else
    print_line(fmt::format("bridged {} to {}", command.group, bridge.queue_url()));
  tell_of_another_host(command.queue, bridge.queue_url());
  warn_of_idle_filter(context, command.group, {}, command.filter);
  if (!bridge.joined())
    complain(fmt::format("the daemon has not joined {} yet and will keep trying: {}", command.group,
                         state_of(bridge)));
  else if (!bridge.problem().empty())
    complain(fmt::format("{}: {}", command.group, bridge.problem()));
  return 0;
}

int run(Context& context, const BridgeRemove& command) {
  require_utf8("the queue", command.queue);
  ask_of_bridge<control::Done>(context, &control::Request::mutable_remove_bridge, command);
  if (context.json) {
    json::object removed;
    removed["group"] = command.group;
    removed["queue"] = name_of(command.queue);
    json::object object;
    object["removed"] = std::move(removed);
    print_json(object);
  } else {
    print_line(
        fmt::format("removed the bridge from {} to {}", command.group, name_of(command.queue)));
  }
  return 0;
}

int run(Context& context, const BridgeList&) {
  const std::string cluster = cluster_name(context);
  const auto all = context.client.ask<control::Bridges>(
      control::request(&control::Request::mutable_bridges), context.deadline());
  if (!context.json) {
    print_bridges(all, cluster);
    return 0;
  }
  json::array list;
  for (const control::Bridge& bridge : all.bridges()) list.push_back(to_json(bridge));
  json::object object;
  object["bridges"] = std::move(list);
  print_json(object);
  return 0;
}

}  // namespace

int run(Context& context, const BridgeCommand& command) {
  return std::visit([&](const auto& what) { return run(context, what); }, command.what);
}

}  // namespace canopy::tools
