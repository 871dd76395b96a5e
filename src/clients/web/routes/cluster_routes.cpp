// The read-only routes that describe this peer, the ring, the groups and their trees.
#include <algorithm>

#include "clients/web/pubsub/commands.hpp"
#include "clients/web/routes/handlers.hpp"
#include "clients/web/routes/ring_probe.hpp"
#include "io/http/http_text.hpp"

namespace canopy::web {
namespace {

constexpr std::size_t listed_groups_max = 1000;

json::object peer_json(const PeerInfo& peer) {
  return {{"name", peer.name},
          {"id", peer.id.to_hex()},
          {"zone", peer.zone},
          {"addresses", json::array(peer.addresses.begin(), peer.addresses.end())}};
}

Result status_result(const Backend& backend, const Client& client, const NodeStatus& status) {
  json::object body = peer_json(status.self);
  body["version"] = CANOPY_VERSION;
  body["cluster"] = status.cluster;
  body["state"] = to_string(status.state);
  body["problem"] = gateway::printable_excerpt(readiness_problem(backend, {}, status), 1000);
  body["uptime_ms"] = status.uptime.count();
  body["links"] = status.links;
  body["groups"] = status.groups;
  body["subscriptions"] = status.subscriptions;
  json::array& rights = body["rights"].emplace_array();
  // This route needs `read`, which implies `subscribe`.
  for (const auto& [name, right] : right_names)
    if (right != Rights::subscribe && client.may(right)) rights.emplace_back(name);
  if (backend.gateway) {
    const auto& defaults = backend.gateway->shared().options.access;
    body["gateway"] = {{"url", backend.gateway->target().url()},
                       {"account", defaults.default_account},
                       {"region", defaults.default_region}};
  }
  return {std::move(body)};
}

Result ring_result(const Ring& ring, const std::vector<PeerHealth>& health) {
  json::array peers;
  for (std::size_t i = 0; i < ring.peers.size(); ++i) {
    json::object& peer = peers.emplace_back(peer_json(ring.peers[i])).get_object();
    if (health.empty()) continue;
    peer["health"] = health[i].state;
    if (health[i].state != "ok") continue;
    peer["round_trip_us"] = health[i].round_trip / std::chrono::microseconds(1);
    peer["hops"] = health[i].hops;
  }
  return {json::object{{"peers", std::move(peers)}, {"complete", ring.complete}}};
}

Result groups_result(std::vector<GroupInfo> groups, const std::string& prefix,
                     const std::string& cluster) {
  std::erase_if(groups,
                [&](const GroupInfo& group) { return !group.name.name.starts_with(prefix); });
  std::ranges::sort(groups, {}, &GroupInfo::name);
  json::array list;
  for (std::size_t i = 0; i < std::min(groups.size(), listed_groups_max); ++i) {
    const GroupInfo& group = groups[i];
    list.push_back(json::object{{"group", group.name.to_string(cluster)},
                                {"id", group.id.to_hex()},
                                {"mode", to_string(group.mode)},
                                {"root", group.root},
                                {"member", group.member},
                                {"attached", group.attached},
                                {"children", group.children.size()},
                                {"subscriptions", group.subscriptions}});
  }
  return {
      json::object{{"groups", std::move(list)}, {"complete", groups.size() <= listed_groups_max}}};
}

Result tree_result(const Tree& tree, const std::string& cluster) {
  json::array nodes;
  for (const TreeNode& node : tree.nodes) {
    json::object& item = nodes.emplace_back(peer_json(node.peer)).get_object();
    item["parent"] = node.parent ? json::value(*node.parent) : json::value();
    item["member"] = node.member;
    item["answered"] = node.answered;
    item["messages"] = node.messages;
    if (node.round_trip) item["round_trip_us"] = node.round_trip->count();
    json::array& slow = item["slow_consumers"].emplace_array();
    for (const SlowConsumer& consumer : node.slow_consumers)
      slow.push_back(json::object{{"name", consumer.name}, {"lagging", consumer.lagging}});
    json::array& sources = item["sources"].emplace_array();
    for (const auto& source : node.sources)
      sources.push_back(source ? json::value(*source) : json::value());
    item["copies"] = node.copies;
  }
  return {json::object{{"group", tree.group.to_string(cluster)},
                       {"mode", to_string(tree.mode)},
                       {"stripes", tree.stripes},
                       {"nodes", std::move(nodes)},
                       {"complete", tree.complete}}};
}

}  // namespace

void get_status(Exchange& exchange) {
  exchange.query.refuse_unknown();
  Backend& backend = exchange.backend;
  backend.hub.node.async_status([&backend, session = exchange.session, client = exchange.client](
                                    error_code error, const NodeStatus& status) {
    session->respond(error ? failure(error) : status_result(backend, client, status));
  });
}

void get_ring(Exchange& exchange) {
  const bool probe = exchange.query.flag("probe");
  exchange.query.refuse_unknown();
  Node& node = exchange.backend.hub.node;
  node.async_ring([&node, probe, session = exchange.session](error_code error, const Ring& ring) {
    if (error) return session->respond(failure(error));
    if (!probe) return session->respond(ring_result(ring, {}));
    probe_peers(node, ring.peers, [session, ring](const std::vector<PeerHealth>& health) {
      session->respond(ring_result(ring, health));
    });
  });
}

void get_groups(Exchange& exchange) {
  const std::string prefix = exchange.query.text("prefix").value_or("");
  exchange.query.refuse_unknown();
  Hub& hub = exchange.backend.hub;
  hub.node.async_groups(
      [&hub, prefix, session = exchange.session](error_code error, std::vector<GroupInfo> groups) {
        session->respond(error ? failure(error)
                               : groups_result(std::move(groups), prefix, hub.cluster));
      });
}

void get_tree(Exchange& exchange) {
  exchange.accept_group_token();
  const GroupName group = read_group_name(exchange.name);
  const std::string token = read_group_token(exchange.query);
  exchange.query.refuse_unknown();
  Hub& hub = exchange.backend.hub;
  auto walk = [&hub, group, token, session = exchange.session](error_code refusal) {
    if (refusal) return session->respond(failure(refusal));
    hub.node.async_tree(group, token, [&hub, session](error_code error, const Tree& tree) {
      session->respond(error ? failure(error) : tree_result(tree, hub.cluster));
    });
  };
  hub.access.check(group, GroupRight::inspect, token, Freshness::current, std::move(walk));
}

}  // namespace canopy::web
