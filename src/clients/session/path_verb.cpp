// The verb `path`: which way this peer would send a message with a given name.
#include <set>

#include "base/text/route_text.hpp"
#include "clients/session/verbs.hpp"
#include "node/health_queries.hpp"
#include "node/publish_intake.hpp"
#include "node/subscriber_list.hpp"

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

// Keeps only the patterns and queue groups that have a subscriber which the access list admits.
void remove_refused(json::object& path, const node::SubscriberList& list) {
  const auto keep = [&](std::string_view field, const auto& text_of) {
    json::array admitted;
    for (const json::value& text : path.at(field).as_array()) {
      const auto gets_name = [&](const durable::Subscriber& row) {
        return !row.refused() && text.as_string() == text_of(row);
      };
      if (std::ranges::any_of(list.rows, gets_name)) admitted.push_back(text);
    }
    path[field] = std::move(admitted);
  };
  keep("routed_patterns", std::mem_fn(&durable::Subscriber::subscription));
  keep("tree_patterns", std::mem_fn(&durable::Subscriber::subscription));
  keep("queue_groups", std::mem_fn(&durable::Subscriber::queue_group));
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
    bool is_restricted = false;
    json::object path = index.with_matches(creator, name, [&](const interest::Matches& matches) {
      is_restricted = !matches.empty() &&
                      index.created_names().restriction_of(interest::hash_name(creator, name)) != 0;
      return describe_path(delivery::choose_path(index, creator, name, matches, false), index,
                           matches);
    });
    if (!is_restricted) return call.done({std::move(path)});
    // After an error the list is empty, so a caller without the right learns of no subscriber.
    node::HealthQueries::subscribers(
        call.hub.node, call.group, call.token,
        [done = call.done, path](error_code /*error*/, const node::SubscriberList& list) mutable {
          remove_refused(path, list);
          done({std::move(path)});
        });
  };
}

}  // namespace canopy::clients
