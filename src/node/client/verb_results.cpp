#include "node/client/verb_results.hpp"

#include <cmath>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "base/number.hpp"
#include "base/text/route_text.hpp"
#include "overlay/wire/control_requests.hpp"
#include "overlay/wire/plan_messages.hpp"

namespace canopy::client {
namespace {

using Json = boost::json::value;

std::uint64_t number_at(const Json& row, const char* name) {
  return row.at(name).to_number<std::uint64_t>();
}

// Empty if it is missing.
std::string text_at(const Json& row, const char* name) {
  const Json* text = row.as_object().if_contains(name);
  return text ? std::string(text->as_string()) : "";
}

bool flag_at(const Json& row, const char* name) { return row.at(name).as_bool(); }

Key key_at(const Json& row, const char* name) { return Key::from_hex(text_at(row, name)).value(); }

std::chrono::milliseconds time_at(const Json& row, const char* name) {
  return std::chrono::milliseconds(number_at(row, name));
}

// The value that to_string() calls `name`, among those from 0 to `last`. Otherwise `last`.
template <class Enum>
Enum named(std::string_view name, Enum last) {
  for (int value = 0; value < static_cast<int>(last); ++value)
    if (name == to_string(static_cast<Enum>(value))) return static_cast<Enum>(value);
  return last;
}

GroupMode mode_in(const Json& row) {
  for (const GroupMode mode : {GroupMode::ordered, GroupMode::durable})
    if (text_at(row, "mode") == to_string(mode)) return mode;
  return GroupMode::best_effort;
}

template <class Read>
auto list_at(const Json& row, const char* name, const Read& read) {
  std::vector<std::invoke_result_t<Read, Json>> list;
  for (const Json& item : row.at(name).as_array()) list.push_back(read(item));
  return list;
}

std::string string_in(const Json& item) { return std::string(item.as_string()); }

PeerInfo peer_in(const Json& row) {
  return {key_at(row, "id"), text_at(row, "name"), list_at(row, "addresses", string_in),
          number_at(row, "incarnation"), text_at(row, "zone")};
}

Grant grant_at(const Json& row, const char* name) {
  Grant grant{.everybody = false};
  // The form token:FILE would read this machine's files.
  const std::string text = text_at(row, name);
  if (text.find("token:") != std::string::npos || !add_to(grant, text).empty())
    throw std::invalid_argument(name);
  return grant;
}

// `nodes` is the size of the tree.
TreeNode tree_node_in(const Json& row, std::size_t nodes) {
  const auto index_in = [nodes](const Json& index) -> std::optional<std::size_t> {
    if (index.is_null() || index.to_number<std::size_t>() >= nodes) return std::nullopt;
    return index.to_number<std::size_t>();
  };
  TreeNode node;
  node.peer = peer_in(row);
  node.parent = index_in(row.at("parent"));
  node.member = flag_at(row, "member");
  node.answered = flag_at(row, "answered");
  node.denied = flag_at(row, "denied");
  if (row.as_object().contains("round_trip_us"))
    node.round_trip = std::chrono::microseconds(number_at(row, "round_trip_us"));
  node.slow_consumers = list_at(row, "slow_consumers", [](const Json& slow) {
    return SlowConsumer{text_at(slow, "name"), flag_at(slow, "lagging")};
  });
  node.messages = number_at(row, "messages");
  node.sources = list_at(row, "sources", index_in);
  node.copies = row.at("copies").to_number<double>();
  node.routed = flag_at(row, "routed");
  return node;
}

std::vector<MissingPeer> missing_in(const Json& result) {
  std::vector<MissingPeer> missing;
  for (const auto& entry : result.at("reasons").as_object())
    missing.push_back(
        {entry.key(), named(entry.value().as_string(), MissingPeer::Reason::not_in_ring)});
  return missing;
}

ListedLog log_in(const Json& row) {
  ListedLog log{text_at(row, "place"),
                text_at(row, "gateway"),
                text_at(row, "problem") == "orphaned",
                row.as_object().contains("restricted"),
                {}};
  GroupHistory& history = log.history;
  history.retention = retention_in(row);
  if (log.restricted) return log;
  history.bytes = number_at(row, "bytes");
  history.first = number_at(row, "first");
  history.last = number_at(row, "last");
  for (const auto& lag : row.at("consumers").as_object())
    history.consumers[lag.key()] =
        history.last - number_at(lag.value(), "behind") - number_at(lag.value(), "expired");
  return log;
}

}  // namespace

control::RequestEnvelope verb_request(const std::string& verb, const GroupName& group,
                                      const std::string& token,
                                      const boost::json::object& parameters) {
  control::Call call;
  call.set_verb(verb);
  if (!group.name.empty())
    *call.mutable_group() = control::to_proto(wire::GroupName{group.name, group.creator});
  call.set_token(token);
  call.set_parameters(boost::json::serialize(parameters));
  return control::request(&control::Request::mutable_call, std::move(call));
}

Json json_in(std::span<const control::AnswerEnvelope> answers) {
  std::string text;
  for (const control::AnswerEnvelope& part : answers) text += part.body.view();
  return boost::json::parse(text);
}

GroupName group_in(const std::string& cluster, const Json& result) {
  GroupName group = GroupName::parse(text_at(result, "group"));
  if (group.creator.empty()) group.creator = cluster;
  return group;
}

CreateResult creation_in(const CreateOptions& wanted, const Json& result) {
  const boost::json::object& fields = result.as_object();
  if (fields.contains("error")) return {fields.contains("mode"), mode_in(result)};
  CreateResult created{flag_at(result, "existed"), wanted.mode};
  if (fields.contains("max_size")) created.retention = retention_in(result);
  return created;
}

GroupDefinition definition_in(const GroupName& group, const Json& result) {
  GroupDefinition found{group,
                        key_at(result, "group_id"),
                        mode_in(result),
                        flag_at(result, "created"),
                        {},
                        read_decimal<std::uint64_t>(text_at(result, "version")).value(),
                        text_at(result, "created_by"),
                        flag_at(result, "unconfirmed")};
  if (found.access_version != 0)
    found.access = {grant_at(result, "publish"), grant_at(result, "join"),
                    grant_at(result, "manage")};
  return found;
}

GroupHistory history_in(const Json& result) {
  GroupHistory history;
  history.epoch = number_at(result, "epoch");
  history.first = number_at(result, "first");
  history.last = number_at(result, "last");
  history.bytes = number_at(result, "bytes");
  history.retention = retention_in(result);
  history.subjects = list_at(result, "subjects", string_in);
  for (const auto& consumer : result.at("consumers").as_object())
    history.consumers[consumer.key()] = consumer.value().to_number<std::uint64_t>();
  for (const auto& filter : result.at("filters").as_object())
    history.consumer_filters[filter.key()] = string_in(filter.value());
  return history;
}

Retention retention_in(const Json& result) {
  return {time_at(result, "max_age_ms"), number_at(result, "max_size"),
          flag_at(result, "keep_last")};
}

MemberCount member_count_in(const Json& result) {
  return {number_at(result, "members"), flag_at(result, "complete")};
}

NodeStatus status_in(const Json& result) {
  NodeStatus status;
  status.self = peer_in(result);
  status.state = named(text_at(result, "state"), NodeState::stopped);
  status.cluster = text_at(result, "cluster");
  status.cluster_uuid = text_at(result, "cluster_uuid");
  status.digit_bits = result.at("digit_bits").to_number<unsigned>();
  status.leaf_set_size = result.at("leaf_set_size").to_number<unsigned>();
  status.uptime = time_at(result, "uptime_ms");
  status.leaves = list_at(result, "leaves", peer_in);
  status.table_entries = number_at(result, "table_entries");
  status.neighbors = number_at(result, "neighbors");
  status.links = number_at(result, "links");
  status.groups = number_at(result, "groups");
  status.subscriptions = number_at(result, "subscriptions");
  for (const auto& counter : result.at("counters").as_object())
    status.counters.push_back({counter.key(), counter.value().to_number<std::uint64_t>()});
  status.missing_neighbors = number_at(result, "missing_neighbors");
  status.in_minority = flag_at(result, "in_minority");
  status.rights_may_be_stale = flag_at(result, "rights_may_be_stale");
  status.stale_for = time_at(result, "stale_for_ms");
  return status;
}

std::vector<Finding> findings_in(const Json& result) {
  return list_at(result, "findings", [](const Json& row) {
    return Finding{text_at(row, "check"), named(text_at(row, "severity"), Finding::Severity::error),
                   text_at(row, "message"), text_at(row, "remedy")};
  });
}

Ring ring_in(const Json& result) {
  return {list_at(result, "peers", peer_in), flag_at(result, "complete")};
}

Route route_in(const Json& result) {
  return {key_at(result, "key"), list_at(result, "hops", peer_in)};
}

Tree tree_in(const std::string& cluster, const Json& result) {
  Tree tree{group_in(cluster, result), key_at(result, "group_id"), mode_in(result), {}};
  const boost::json::array& rows = result.at("nodes").as_array();
  for (const Json& row : rows) {
    TreeNode node = tree_node_in(row, rows.size());
    // Parents come first.
    if (node.parent) tree.nodes.at(*node.parent).children.push_back(tree.nodes.size());
    tree.nodes.push_back(std::move(node));
  }
  tree.complete = flag_at(result, "complete");
  tree.stripes = number_at(result, "stripes");
  if (tree.stripes > wire::stripes_max) throw std::out_of_range("stripes");
  tree.routes = routes_named(text_at(result, "routes"));
  tree.sole_publisher = text_at(result, "sole_publisher");
  return tree;
}

// The verb does not name a group's children, or the path to its root.
std::vector<GroupInfo> groups_in(const std::string& cluster, const Json& result) {
  std::vector<GroupInfo> groups = list_at(result, "groups", [&cluster](const Json& row) {
    GroupInfo group;
    group.name = group_in(cluster, row);
    group.id = key_at(row, "id");
    group.member = flag_at(row, "member");
    group.root = flag_at(row, "root");
    group.attached = flag_at(row, "attached");
    group.mode = mode_in(row);
    if (!row.at("parent").is_null()) group.parent = peer_in(row.at("parent"));
    group.subscriptions = number_at(row, "subscriptions");
    return group;
  });
  std::ranges::sort(groups, {}, &GroupInfo::id);
  return groups;
}

PurgeResult purge_in(const Json& result) {
  return {number_at(result, "removed"), number_at(result, "first"), number_at(result, "last")};
}

GroupList group_list_in(const std::string& cluster, const Json& result) {
  GroupList list{{}, Key::from_hex(text_at(result, "next")), missing_in(result)};
  list.complete = result.at(list.next ? "page_complete" : "complete").as_bool();
  for (const Json& row : result.at("groups").as_array()) {
    ListedGroup& group = list.groups.emplace_back();
    group.name = group_in(cluster, row);
    group.mode = mode_in(row);
    group.root = text_at(row, "root");
    if (row.as_object().contains("place")) group.log = log_in(row);
  }
  return list;
}

PeerList peer_list_in(const Json& result) {
  PeerList list{{}, missing_in(result), result.at("complete").as_bool()};
  for (const Json& row : result.at("peers").as_array()) {
    const std::chrono::milliseconds cpu_time(
        std::llround(row.at("cpu_seconds").to_number<double>() * 1000));
    list.peers.push_back({key_at(row, "id"), text_at(row, "name"), text_at(row, "version"),
                          time_at(row, "uptime_ms"), cpu_time, number_at(row, "memory_bytes"),
                          number_at(row, "open_files"), text_at(row, "gateway")});
  }
  return list;
}

}  // namespace canopy::client
