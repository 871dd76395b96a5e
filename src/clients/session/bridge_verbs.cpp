// The verbs that list, add and remove the bridges of this daemon's gateway.
#include <canopy/pattern.hpp>

#include "base/text/excerpt.hpp"
#include "clients/session/verbs.hpp"

namespace canopy::clients {
namespace {

constexpr std::size_t bridge_text_bytes_max = 1000;

json::object describe_bridge(const BridgeInfo& bridge, const std::string& cluster) {
  json::object body{{"group", bridge.group.to_string(cluster)},
                    {"queue", bridge.queue},
                    {"url", bridge.queue_url},
                    {"filter", bridge.filter},
                    {"by_key", bridge.by_key},
                    {"backlog", bridge.backlog},
                    {"joined", bridge.joined},
                    {"problem", printable_excerpt(bridge.problem, bridge_text_bytes_max)}};
  for_each_count([&](const char* name, auto count) { body[name] = bridge.counts.*count; });
  return body;
}

// Answers the call itself if it returns null.
Queues* gateway_for(const VerbCall& call) {
  if (call.hub.queues) return call.hub.queues.get();
  if (call.hub.stopping)
    call.done(failure(errc::shutting_down));
  else
    call.done(failure(404, "no_gateway",
                      "this daemon has no queues or bridges: start canopyd with --gateway "
                      "127.0.0.1:9324, and with --data DIR to keep them"));
  return nullptr;
}

struct BridgeTarget {
  explicit BridgeTarget(Fields& parameters)
      : queue(parameters.required_text("queue")), filter(parameters.text("filter").value_or("")) {
    if (const std::string_view problem = pattern_error(filter); !filter.empty() && !problem.empty())
      parameters.refuse("filter", "is invalid: " + std::string(problem));
  }

  std::string queue;
  std::string filter;
};

}  // namespace

VerbAction bridges_verb(Fields& /*parameters*/) {
  return [](const VerbCall& call) {
    const auto describe = [&hub = call.hub](const std::vector<BridgeInfo>& bridges) {
      json::array list;
      for (const BridgeInfo& bridge : bridges) list.push_back(describe_bridge(bridge, hub.cluster));
      return json::object{{"bridges", std::move(list)}};
    };
    if (Queues* queues = gateway_for(call)) queues->list_bridges(call.answer(describe));
  };
}

VerbAction add_bridge_verb(Fields& parameters) {
  const auto groups =
      parameters.flag("by_key") ? MessageGroups::by_key : MessageGroups::by_publisher;
  return [target = BridgeTarget(parameters), groups](const VerbCall& call) {
    const auto describe = [&hub = call.hub](const BridgeInfo& bridge) {
      return describe_bridge(bridge, hub.cluster);
    };
    if (Queues* queues = gateway_for(call))
      queues->add_bridge(call.group, target.queue, target.filter, groups, call.answer(describe));
  };
}

VerbAction remove_bridge_verb(Fields& parameters) {
  const auto unstored =
      parameters.flag("force") ? UnstoredMessages::discard : UnstoredMessages::keep;
  return [target = BridgeTarget(parameters), unstored](const VerbCall& call) {
    if (Queues* queues = gateway_for(call))
      queues->remove_bridge(call.group, target.queue, target.filter, unstored, call.answer());
  };
}

}  // namespace canopy::clients
