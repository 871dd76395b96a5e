// The verbs that describe this peer, the ring, the groups and their trees.
#include <algorithm>

#include "base/text/excerpt.hpp"
#include "base/text/route_text.hpp"
#include "clients/session/cluster_verbs.hpp"
#include "clients/session/health.hpp"
#include "clients/session/ring_probe.hpp"
#include "clients/session/session.hpp"
#include "clients/session/verbs.hpp"
#include "io/clock.hpp"
#include "overlay/wire/control_messages.hpp"

namespace canopy::clients {
namespace {

constexpr std::size_t listed_groups_default = 1000;
constexpr std::size_t subscriber_bytes_max = 512;
constexpr std::size_t listed_clients_max = 1000;

json::object peer_json(const PeerInfo& peer) {
  return {{"name", peer.name},
          {"id", peer.id.to_hex()},
          {"zone", peer.zone},
          {"incarnation", peer.incarnation},
          {"addresses", json::array(peer.addresses.begin(), peer.addresses.end())}};
}

json::array peers_json(const std::vector<PeerInfo>& peers) {
  json::array list;
  for (const PeerInfo& peer : peers) list.push_back(peer_json(peer));
  return list;
}

// What `details` adds to the status.
void add_details(json::object& body, const Hub& hub, const node::Health& health) {
  const NodeStatus& status = health.status;
  body["cluster_uuid"] = status.cluster_uuid;
  body["founded"] = status.founded;
  body["digit_bits"] = status.digit_bits;
  body["leaf_set_size"] = status.leaf_set_size;
  body["leaves"] = peers_json(status.leaves);
  body["table_entries"] = status.table_entries;
  body["neighbors"] = status.neighbors;
  body["missing_neighbors"] = status.missing_neighbors;
  body["in_minority"] = status.in_minority;
  body["rights_may_be_stale"] = status.rights_may_be_stale;
  body["stale_for_ms"] = status.stale_for.count();
  json::object& counters = body["counters"].emplace_object();
  for (const auto& part : {status.counters, listener_counters(hub),
                           hub.queues ? hub.queues->counters() : std::vector<Counter>()})
    for (const Counter& counter : part) counters[counter.name] = counter.value;
  const json::object problems = describe_health(health.assessment, true);
  body.insert(problems.begin(), problems.end());
}

json::object describe_status(const Hub& hub, const Client& client, const node::Health& health) {
  const NodeStatus& status = health.status;
  json::object body = peer_json(status.self);
  body["version"] = CANOPY_VERSION;
  body["cluster"] = status.cluster;
  body["state"] =
      to_string(hub.stopping ? std::max(status.state, NodeState::departing) : status.state);
  body["problem"] = printable_excerpt(health.assessment.not_ready, 1000);
  body["uptime_ms"] = status.uptime.count();
  body["links"] = status.links;
  body["groups"] = status.groups;
  body["subscriptions"] = status.subscriptions;
  json::array& rights = body["rights"].emplace_array();
  // This verb needs `inspect`, which implies `watch`.
  rights.emplace_back("inspect");
  if (client.may(Rights::work)) rights.emplace_back("work");
  if (client.may(Rights::publish)) rights.emplace_back("publish");
  if (client.may(Rights::admin)) rights.emplace_back("admin");
  if (hub.queues) body["gateway"] = hub.queues->describe();
  return body;
}

json::array describe_gone(const Ring& ring, const std::vector<node::Health::Gone>& gone) {
  json::array list;
  for (const node::Health::Gone& one : gone) {
    if (std::ranges::count(ring.peers, one.peer.id, &PeerInfo::id) != 0) continue;
    json::object& peer = list.emplace_back(peer_json(one.peer)).get_object();
    peer["reason"] = one.failed ? "failed" : "left";
    peer["since_ms"] = (net::wall_now() - one.since) / std::chrono::milliseconds(1);
  }
  return list;
}

Result ring_result(const Ring& ring, const node::Health& own,
                   const std::vector<PeerHealth>& health) {
  json::array peers;
  for (std::size_t i = 0; i < ring.peers.size(); ++i) {
    json::object& peer = peers.emplace_back(peer_json(ring.peers[i])).get_object();
    if (health.empty()) continue;
    peer["health"] = health[i].state;
    if (health[i].state != "ok") continue;
    if (std::ranges::count(own.assessment.one_way, ring.peers[i].name) != 0)
      peer["health"] = "one-way";
    peer["round_trip_us"] = health[i].round_trip / std::chrono::microseconds(1);
    peer["hops"] = health[i].hops;
  }
  return {json::object{{"peers", std::move(peers)},
                       {"complete", ring.complete},
                       {"gone", describe_gone(ring, own.gone)}}};
}

void answer_ring(const VerbCall& call, const Ring& ring, const std::vector<PeerHealth>& health) {
  assess(call.hub, health.empty() ? node::Effort::none : node::Effort::recent,
         [call, ring, health](error_code error, const node::Health& own) {
           call.done(error ? failure(error) : ring_result(ring, own, health));
         });
}

json::object describe_groups(std::vector<GroupInfo> groups, const std::string& prefix,
                             std::size_t limit, const std::string& cluster) {
  std::erase_if(groups,
                [&](const GroupInfo& group) { return !group.name.name.starts_with(prefix); });
  std::ranges::sort(groups, {}, &GroupInfo::name);
  json::array list;
  for (std::size_t i = 0; i < std::min(groups.size(), limit); ++i) {
    const GroupInfo& group = groups[i];
    list.push_back(json::object{{"group", group.name.to_string(cluster)},
                                {"id", group.id.to_hex()},
                                {"mode", to_string(group.mode)},
                                {"root", group.root},
                                {"member", group.member},
                                {"attached", group.attached},
                                {"parent", group.parent ? peer_json(*group.parent) : json::value()},
                                {"depth", group.root_path.size()},
                                {"children", group.children.size()},
                                {"subscriptions", group.subscriptions}});
  }
  return {{"groups", std::move(list)}, {"complete", groups.size() <= limit}};
}

json::object describe_tree(const Tree& tree, const std::string& cluster) {
  json::array nodes;
  for (const TreeNode& node : tree.nodes) {
    json::object& item = nodes.emplace_back(peer_json(node.peer)).get_object();
    item["parent"] = node.parent ? json::value(*node.parent) : json::value();
    item["member"] = node.member;
    item["answered"] = node.answered;
    item["denied"] = node.denied;
    item["messages"] = node.messages;
    if (node.round_trip) item["round_trip_us"] = node.round_trip->count();
    json::array& slow = item["slow_consumers"].emplace_array();
    for (const SlowConsumer& consumer : node.slow_consumers)
      slow.push_back(json::object{{"name", printable_excerpt(consumer.name, subscriber_bytes_max)},
                                  {"lagging", consumer.lagging}});
    json::array& sources = item["sources"].emplace_array();
    for (const auto& source : node.sources)
      sources.push_back(source ? json::value(*source) : json::value());
    item["copies"] = node.copies;
    item["routed"] = node.routed;
  }
  return {{"group", tree.group.to_string(cluster)},
          {"group_id", tree.group_id.to_hex()},
          {"mode", to_string(tree.mode)},
          {"stripes", tree.stripes},
          {"routes", describe_routes(tree.routes).name},
          {"routes_text", describe_routes(tree.routes).explanation},
          {"sole_publisher", tree.sole_publisher},
          {"nodes", std::move(nodes)},
          {"complete", tree.complete}};
}

}  // namespace

VerbAction status_verb(Fields& parameters) {
  return [details = parameters.flag("details")](const VerbCall& call) {
    const auto describe = [details, &hub = call.hub,
                           client = call.permissions.client()](const node::Health& health) {
      json::object body = describe_status(hub, client, health);
      if (details) add_details(body, hub, health);
      return body;
    };
    assess(call.hub, node::Effort::none, call.answer(describe));
  };
}

VerbAction ring_verb(Fields& parameters) {
  return [probe = parameters.flag("probe")](const VerbCall& call) {
    call.hub.node.async_ring([call, probe](error_code error, const Ring& ring) {
      if (error) return call.done(failure(error));
      if (!probe) return answer_ring(call, ring, {});
      probe_peers(call.hub.node, ring.peers, [call, ring](const std::vector<PeerHealth>& health) {
        answer_ring(call, ring, health);
      });
    });
  };
}

VerbAction route_verb(Fields& parameters) {
  const std::optional<Key> key = Key::from_hex(parameters.required_text("key"));
  if (!key) parameters.refuse("key", "must have 1 to 40 hexadecimal digits");
  return [key = *key](const VerbCall& call) {
    call.hub.node.async_route(key, call.answer([](const Route& route) {
      return json::object{{"key", route.key.to_hex()}, {"hops", peers_json(route.hops)}};
    }));
  };
}

VerbAction groups_verb(Fields& parameters) {
  if (parameters.flag("all")) return all_groups_verb(parameters);
  const std::size_t limit =
      parameters.number("limit", 1, control::listed_groups_max).value_or(listed_groups_default);
  return [limit, prefix = parameters.text("prefix").value_or("")](const VerbCall& call) {
    call.hub.node.async_groups(
        call.answer([prefix, limit, &hub = call.hub](const std::vector<GroupInfo>& groups) {
          return describe_groups(groups, prefix, limit, hub.cluster);
        }));
  };
}

VerbAction clients_verb(Fields& /*parameters*/) {
  return [](const VerbCall& call) {
    json::object body = call.hub.nats
                            ? call.hub.nats->describe(listed_clients_max)
                            : json::object{{"clients", json::array()}, {"complete", true}};
    if (call.hub.sessions->size() > listed_clients_max) body["complete"] = false;
    json::array& clients = body["clients"].as_array();
    const std::size_t size_max = clients.size() + listed_clients_max;
    for (const auto& [id, session] : *call.hub.sessions)
      if (clients.size() < size_max) clients.push_back(session->describe());
    call.done({std::move(body)});
  };
}

VerbAction tree_verb(Fields& /*parameters*/) {
  return [](const VerbCall& call) {
    call.hub.node.async_tree(call.group, call.token,
                             call.answer([&hub = call.hub](const Tree& tree) {
                               return describe_tree(tree, hub.cluster);
                             }));
  };
}

}  // namespace canopy::clients
