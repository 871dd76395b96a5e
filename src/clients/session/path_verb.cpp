// The verb `path`: which way this peer would send a message with a given name.
#include <set>

#include "base/text/route_text.hpp"
#include "clients/session/verbs.hpp"
#include "node/publish_intake.hpp"

namespace canopy::clients {
namespace {

constexpr std::size_t listed_matches_max = 100;

json::array first_names(const std::set<std::string>& names) {
  json::array list;
  for (const std::string& name : names)
    if (list.size() < listed_matches_max) list.emplace_back(name);
  return list;
}

std::pair<std::string_view, std::string_view> describe_way(const delivery::Way& way) {
  switch (way.path) {
    case delivery::Path::filters:
      return {"matches",
              way.routed ? "straight to the name's subscribers, and to whatever matches the name"
                         : "to whatever matches the name, without passing a root of the name"};
    case delivery::Path::both:
      return {"tree_and_matches", "to the name's group, and to whatever matches the name"};
    case delivery::Path::created_group:
      return {
          "tree",
          "to the name's group, whose root must accept each message before anything else gets it"};
    case delivery::Path::group: break;
  }
  return {"tree", "to the name's group, if it has one"};
}

// Only the group's root knows of direct paths, and of a creation that no pattern concerns.
RouteStateText describe_known_routes(const delivery::Way& way) {
  if (way.path == delivery::Path::created_group) return describe_routes(RouteState::created);
  if (way.skips_group()) return {"no_group", "none, because nobody has joined the name itself"};
  if (way.reason != RouteState::none) return describe_routes(way.reason);
  return {"unknown", "no NATS client has one; `canopy tree` asks the root for the rest"};
}

json::object describe_path(const delivery::Way& way, const interest::Index& index,
                           const interest::Matches& matches) {
  std::set<std::string> routed;
  std::set<std::string> in_trees;
  std::set<std::string> queue_groups;
  std::set<std::string> logs;
  for (const interest::Targets* targets : matches) {
    const bool has_routes = delivery::route_state(index, *targets) == RouteState::direct;
    if (!targets->literal && has_routes) routed.insert(targets->name().name);
    if (!targets->literal &&
        targets->subscribers.size() > (has_routes ? targets->routes.size() : 0))
      in_trees.insert(targets->name().name);
    for (const auto& queue : targets->queues()) {
      if (queue.name.empty())
        routed.insert(targets->name().name);
      else
        queue_groups.insert(queue.name);
    }
    for (const interest::Entry* log : targets->logs()) logs.insert(log->log());
  }
  const auto [path, path_text] = describe_way(way);
  return {{"path", path},
          {"path_text", path_text},
          {"routes", describe_known_routes(way).name},
          {"routes_text", describe_known_routes(way).explanation},
          {"routed_patterns", first_names(routed)},
          {"tree_patterns", first_names(in_trees)},
          {"queue_groups", first_names(queue_groups)},
          {"logs", first_names(logs)}};
}

}  // namespace

VerbAction path_verb(Fields& /*parameters*/) {
  return [](const VerbCall& call) {
    const node::SharedIndex& index = node::PublishIntake::of(call.hub.node).index();
    const std::string& name = call.group.name;
    const std::string& creator = call.group.creator.empty() ? call.hub.cluster : call.group.creator;
    call.done({index.with_matches(creator, name, [&](const interest::Matches& matches) {
      return describe_path(delivery::choose_path(index, creator, name, matches, false), index,
                           matches);
    })});
  };
}

}  // namespace canopy::clients
