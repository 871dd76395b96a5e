// The verb `top`: the cluster's busiest names and its slow subscribers, as far as the client may
// see them.
#include <set>

#include <canopy/pattern.hpp>

#include "base/text.hpp"
#include "clients/session/cluster_verbs.hpp"
#include "node/health_queries.hpp"
#include "node/traffic.hpp"

namespace canopy::clients {
namespace {

constexpr std::size_t named_peers_max = 8;

void put_peers(json::object& row, const std::string& role, const std::vector<std::string>& peers) {
  row[role + "s"] = peers.size();
  json::array& names = row[role + "_names"].emplace_array();
  for (const std::string& peer : peers)
    if (names.size() < named_peers_max) names.emplace_back(peer);
}

std::string_view slow_state_text(peer::SlowState state) {
  if (state == peer::SlowState::behind) return "behind";
  if (state == peer::SlowState::losing) return "losing";
  return state == peer::SlowState::lagging ? "lagging" : "limiting";
}

// The totals would tell a limited token about the other names.
json::object describe_traffic(const node::Traffic& traffic, const std::set<GroupName>& hidden,
                              const VerbCall& call) {
  json::object body;
  json::array names;
  for (const node::Traffic::Name& name : traffic.names) {
    if (hidden.contains(name.name)) continue;
    json::object row{{"group", name.name.to_string(call.hub.cluster)},
                     {"messages_per_s", name.messages_per_s},
                     {"bytes_per_s", name.bytes_per_s}};
    put_peers(row, "publisher", name.publishers);
    put_peers(row, "subscriber", name.subscribers);
    names.push_back(std::move(row));
  }
  json::array slow;
  for (const node::Traffic::Slow& one : traffic.slow) {
    if (hidden.contains(one.name)) continue;
    slow.push_back(json::object{{"group", one.name.to_string(call.hub.cluster)},
                                {"peer", one.peer},
                                {"subscriber", is_printable(one.subscriber) ? one.subscriber : "?"},
                                {"state", slow_state_text(one.state)},
                                {"lost", one.lost}});
  }
  body["names"] = std::move(names);
  body["slow"] = std::move(slow);
  if (call.permissions.client().may(Rights::inspect)) {
    body["messages_per_s"] = traffic.messages_per_s;
    body["bytes_per_s"] = traffic.bytes_per_s;
  }
  body["peers"] = traffic.peers;
  body["complete"] = traffic.complete;
  put_missing(body, traffic.missing);
  return body;
}

// Leaves out the groups whose access lists keep the client from inspecting them, or cannot be read.
void answer_with_allowed(const VerbCall& call, node::Traffic traffic) {
  struct Checks {
    VerbCall call;
    node::Traffic traffic;
    std::set<GroupName> hidden = {};
    std::size_t left = 1;

    void finish_one() {
      if (--left == 0) call.done({describe_traffic(traffic, hidden, call)});
    }
  };
  const auto checks = std::make_shared<Checks>(Checks{call, std::move(traffic)});
  const Client& client = call.permissions.client();
  std::set<GroupName> groups;
  if (!client.is_local && !call.hub.access.exempts(client, GroupRight::inspect, call.token)) {
    for (const auto& name : checks->traffic.names) groups.insert(name.name);
    for (const auto& slow : checks->traffic.slow) groups.insert(slow.name);
  }
  checks->left += groups.size();
  for (const GroupName& group : groups) {
    call.hub.access.check(group, GroupRight::inspect, call.token, Freshness::recent,
                          [checks, group](error_code refusal) {
                            if (refusal) checks->hidden.insert(group);
                            checks->finish_one();
                          });
  }
  checks->finish_one();
}

}  // namespace

VerbAction top_verb(Fields& parameters) {
  node::TrafficOptions options;
  options.names =
      parameters.number("limit", 1, node::TrafficOptions::names_max).value_or(options.names);
  options.window =
      std::chrono::milliseconds(parameters.number("window_ms", 1000, 20'000).value_or(1000));
  if (const auto text = parameters.text("pattern")) {
    const GroupName& pattern = options.patterns.emplace_back(GroupName::parse(*text));
    if (const std::string_view problem = pattern_error(pattern.name); !problem.empty())
      parameters.refuse("pattern", "is invalid: " + std::string(problem));
  }
  return [options](const VerbCall& call) mutable {
    const Client& client = call.permissions.client();
    // Otherwise the names that it may see could be crowded out of the peers' samples.
    if (options.patterns.empty() && !client.may(Rights::inspect) &&
        client.scoped->size() <= node::TrafficOptions::patterns_max) {
      for (const ScopedRights& scoped : *client.scoped)
        if (includes(scoped.rights, Rights::inspect)) options.patterns.push_back(scoped.pattern);
    }
    for (GroupName& pattern : options.patterns)
      if (pattern.creator.empty()) pattern.creator = call.hub.cluster;
    options.is_visible = [client, cluster = call.hub.cluster](const GroupName& name) {
      const bool is_pattern = looks_like_pattern(name.name);
      return is_valid_name(name.name) && is_valid_name(name.creator) &&
             !name.creator.starts_with("$canopy-") &&
             (client.may(Rights::inspect, name, is_pattern) ||
              (name.creator == cluster &&
               client.may(Rights::inspect, {name.name, {}}, is_pattern)));
    };
    node::HealthQueries::traffic(
        call.hub.node, options, [call](error_code error, node::Traffic traffic) {
          if (error == errc::limit)
            return call.done(failure(
                429, "limit", "this daemon already runs 8 measurements: try again in a moment"));
          error ? call.done(failure(error)) : answer_with_allowed(call, std::move(traffic));
        });
  };
}

}  // namespace canopy::clients
