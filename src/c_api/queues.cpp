// A node's gateway and its bridges. A build for groups only has neither.
#include <sys/resource.h>

#include "c_api/options.hpp"
#include "c_api/started_call.hpp"

#ifdef CANOPY_GROUPS_ONLY

int canopy_start_gateway_open(canopy_node* /*node*/, const char* const* /*options*/, char** url,
                              canopy_call** call) {
  if (call != nullptr) *call = nullptr;
  if (url != nullptr) *url = nullptr;
  return canopy::c_api::fail(CANOPY_UNSUPPORTED, "this library was built without queues");
}

int canopy_start_bridge_add(canopy_node* node, const char* /*group*/, const char* /*queue*/,
                            const char* const* options, int /*timeout_ms*/, canopy_call** call) {
  return canopy_start_gateway_open(node, options, nullptr, call);
}

int canopy_start_bridge_remove(canopy_node* node, const char* /*group*/, const char* /*queue*/,
                               const char* const* options, int /*timeout_ms*/, canopy_call** call) {
  return canopy_start_gateway_open(node, options, nullptr, call);
}

int canopy_start_bridge_list(canopy_node* node, int /*timeout_ms*/, char** json,
                             canopy_call** call) {
  return canopy_start_gateway_open(node, nullptr, json, call);
}

#else

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "gateway/gateway_settings.hpp"
#include "io/log.hpp"
#include "node/convert/replay_text.hpp"

namespace canopy::c_api {
namespace {

constexpr int gateway_drain_ms_max = 5000;

struct OpenGateway final : Part {
  // Its bridges keep running while the node flushes its own publishes.
  void interrupt() override {}
  void finish(const Deadline& deadline) override {
    const int left_ms = deadline.left_ms();
    gateway->drain(std::chrono::milliseconds(
        left_ms < 0 ? gateway_drain_ms_max : std::min(left_ms, gateway_drain_ms_max)));
    gateway.reset();
  }

  std::optional<Gateway> gateway;
};

GatewayOptions gateway_options_from(const Options& options) {
  node::GatewaySettings settings;
  settings.listen = parse_endpoint(GatewayOptions().listen);
  OptionTable table("canopyd");
  table.heading("limit", "Limits");
  node::declare_gateway(table, settings);
  node::declare_queue_limits(table, settings);
  options.apply_to(table);
  GatewayOptions chosen = node::to_gateway_options(settings);
  // Most descriptors belong to the application.
  if (rlimit files{}; !options.has("limit-connections") && ::getrlimit(RLIMIT_NOFILE, &files) == 0)
    chosen.connections_max = std::min(chosen.connections_max, files.rlim_cur / 4);
  return chosen;
}

// Returns its URL.
std::string open_gateway(NodeState& state, const GatewayOptions& chosen) {
  std::string url;
  state.with_node([&](Node& peer) {
    const std::lock_guard lock(state.gateway_mutex);
    if (!state.gateway.expired()) throw CallError(CANOPY_BUSY, "this node already has a gateway");
    const auto opened = std::make_shared<OpenGateway>();
    opened->gateway.emplace(peer, chosen);
    if (!opened->gateway->durable())
      log::warn("queues are kept in memory and will be lost on exit: open the node with `data`");
    state.attach(opened, true);
    state.gateway = opened;
    url = opened->gateway->url();
  });
  return url;
}

// Within with_node().
template <class Use>
void with_gateway(NodeState& state, const Use& use) {
  const std::lock_guard lock(state.gateway_mutex);
  const auto opened = std::static_pointer_cast<OpenGateway>(state.gateway.lock());
  if (!opened) throw CallError(CANOPY_INVALID, "this node has no gateway: open one first");
  use(*opened->gateway);
}

BridgeSpec bridge_named(const char* group, const char* queue, Options& given) {
  return {group_named(group), required(queue, "queue"),
          given.flag("to-group") ? BridgeDirection::to_group : BridgeDirection::to_queue,
          given.text("filter").value_or("")};
}

// The fields have the names of `canopy bridge list --json`.
boost::json::object bridge_json(const BridgeInfo& bridge) {
  boost::json::object object{{"group", printable(bridge.group.name)},
                             {"creator", printable(bridge.group.creator)},
                             {"queue", bridge.queue},
                             {"direction", to_string(bridge.direction)},
                             {"filter", printable(bridge.filter)},
                             {"url", bridge.queue_url},
                             {"joined", bridge.joined},
                             {"problem", printable(bridge.problem)},
                             {"by_key", bridge.by_key},
                             {"backlog", bridge.backlog}};
  for_each_count([&](const char* name, auto member) { object[name] = bridge.counts.*member; });
  return object;
}

}  // namespace
}  // namespace canopy::c_api

int canopy_start_gateway_open(canopy_node* node, const char* const* options, char** url,
                              canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    if (url != nullptr) *url = nullptr;
    NodeState& state = *required(node, "node")->node;
    const canopy::GatewayOptions chosen = gateway_options_from(Options(options));
    start_blocking_call(node->node, call, url,
                        [&state, chosen] { return open_gateway(state, chosen); });
  });
}

int canopy_start_bridge_add(canopy_node* node, const char* group, const char* queue,
                            const char* const* options, int timeout_ms, canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    NodeState& state = *required(node, "node")->node;
    Options given(options);
    canopy::BridgeSpec spec = bridge_named(group, queue, given);
    if (given.flag("by-key")) spec.groups = canopy::MessageGroups::by_key;
    spec.from = given.parsed("from", canopy::ReplayStart::parse, canopy::node::replay_start_forms);
    given.finish();
    const auto start = [&](canopy::Node&, auto done) {
      with_gateway(state, [&](canopy::Gateway& gateway) {
        gateway.async_add_bridge(spec, std::move(done));
      });
    };
    const auto finish = [target = spec.queue, is_client = state.is_client,
                         source = std::string(group)](const boost::system::error_code& error,
                                                      const canopy::BridgeInfo& bridge) {
      if (error) throw CallError(error, printable(target));
      if (is_client && !bridge.joined && bridge.problem.starts_with("access denied"))
        throw CallError(CANOPY_DENIED,
                        source +
                            ": the bridge is stored, but may not join: the server token needs the "
                            "right `watch`, and a restricted group needs bridge-token-file");
      if (!bridge.joined)
        canopy::log::warn("the bridge from {} is stored, but has not joined it yet: {}", source,
                          bridge.problem);
    };
    start_call<canopy::BridgeInfo>(node->node, Deadline(timeout_ms), call, start, finish);
  });
}

int canopy_start_bridge_remove(canopy_node* node, const char* group, const char* queue,
                               const char* const* options, int timeout_ms, canopy_call** call) {
  using namespace canopy::c_api;
  return guarded_start(call, [&] {
    NodeState& state = *required(node, "node")->node;
    Options given(options);
    const canopy::BridgeSpec spec = bridge_named(group, queue, given);
    const auto unstored =
        given.flag("force") ? canopy::UnstoredMessages::discard : canopy::UnstoredMessages::keep;
    given.finish();
    const auto start = [&](canopy::Node&, auto done) {
      with_gateway(state, [&](canopy::Gateway& gateway) {
        gateway.async_remove_bridge(spec, unstored, std::move(done));
      });
    };
    start_call<>(node->node, Deadline(timeout_ms), call, start,
                 [target = spec.queue](const auto& error) {
                   if (error) throw CallError(error, printable(target));
                 });
  });
}

int canopy_start_bridge_list(canopy_node* node, int timeout_ms, char** json, canopy_call** call) {
  using namespace canopy::c_api;
  using Bridges = std::vector<canopy::BridgeInfo>;
  return guarded_start(call, [&] {
    char*& result = result_place(json, "json");
    NodeState& state = *required(node, "node")->node;
    const auto start = [&](canopy::Node&, auto done) {
      with_gateway(state,
                   [&](canopy::Gateway& gateway) { gateway.async_bridges(std::move(done)); });
    };
    const auto finish = [&result](const boost::system::error_code& error, const Bridges& bridges) {
      if (error) throw CallError(error);
      boost::json::array listed;
      for (const canopy::BridgeInfo& bridge : bridges) listed.push_back(bridge_json(bridge));
      result = c_text(boost::json::object{{"bridges", std::move(listed)}});
    };
    start_call<Bridges>(node->node, Deadline(timeout_ms), call, start, finish);
  });
}

#endif
