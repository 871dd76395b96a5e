// The verbs that list, add and remove the bridges of this daemon's gateway.
#include <canopy/pattern.hpp>

#include "base/text/excerpt.hpp"
#include "clients/session/verbs.hpp"
#include "node/convert/replay_text.hpp"

namespace canopy::clients {
namespace {

constexpr std::size_t bridge_text_bytes_max = 1000;

json::object describe_bridge(const BridgeInfo& bridge, const std::string& cluster) {
  json::object body{{"group", bridge.group.to_string(cluster)},
                    {"queue", bridge.queue},
                    {"url", bridge.queue_url},
                    {"direction", to_string(bridge.direction)},
                    {"filter", bridge.filter},
                    {"by_key", bridge.by_key},
                    {"backlog", bridge.backlog},
                    {"joined", bridge.joined},
                    {"problem", printable_excerpt(bridge.problem, bridge_text_bytes_max)}};
  if (bridge.existed) body["existed"] = true;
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

// The group is left empty, because it is not among the parameters.
BridgeSpec read_bridge(Fields& parameters) {
  BridgeSpec spec{{},
                  parameters.required_text("queue"),
                  bridge_direction(parameters),
                  parameters.text("filter").value_or("")};
  if (const auto problem = pattern_error(spec.filter); !spec.filter.empty() && !problem.empty())
    parameters.refuse("filter", "is invalid: " + std::string(problem));
  return spec;
}

}  // namespace

BridgeDirection bridge_direction(Fields& parameters) {
  return static_cast<BridgeDirection>(parameters.choice("direction", {"to_queue", "to_group"}));
}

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
  BridgeSpec spec = read_bridge(parameters);
  if (parameters.flag("by_key")) spec.groups = MessageGroups::by_key;
  if (const auto from = parameters.text_or_number("from")) {
    spec.from = ReplayStart::parse(*from);
    if (!spec.from) parameters.refuse("from", "must be " + std::string(node::replay_start_forms));
  }
  return [spec](const VerbCall& call) {
    BridgeSpec named = spec;
    named.group = call.group;
    const auto describe = [&hub = call.hub](const BridgeInfo& bridge) {
      return describe_bridge(bridge, hub.cluster);
    };
    if (Queues* queues = gateway_for(call)) queues->add_bridge(named, call.answer(describe));
  };
}

VerbAction remove_bridge_verb(Fields& parameters) {
  const auto unstored =
      parameters.flag("force") ? UnstoredMessages::discard : UnstoredMessages::keep;
  return [spec = read_bridge(parameters), unstored](const VerbCall& call) {
    BridgeSpec named = spec;
    named.group = call.group;
    if (Queues* queues = gateway_for(call)) queues->remove_bridge(named, unstored, call.answer());
  };
}

}  // namespace canopy::clients
