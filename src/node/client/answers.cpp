#include "node/client/answers.hpp"

#include <fmt/format.h>

#include "base/error_text.hpp"
#include "base/for_each_name.hpp"
#include "overlay/peer/common/values.hpp"

namespace canopy::client {

// Copies the fields of `in` to the members of `out` that have the same names.
#define COPY(...) \
  { CANOPY_FOR_EACH_NAME(COPY_FIELD, __VA_ARGS__) }
#define COPY_FIELD(name) out.name = in.name()

namespace {

Key key_of(const std::string& bytes) { return node::to_key(control::id_of(bytes)); }

std::vector<PeerInfo> peers_of(const auto& list) {
  std::vector<PeerInfo> peers;
  peers.reserve(static_cast<std::size_t>(list.size()));
  for (const control::Peer& peer : list) peers.push_back(value_of(peer));
  return peers;
}

Retention retention_of(const control::Retention& in) {
  return {std::chrono::milliseconds(in.age_ms()), in.bytes()};
}

TreeNode node_of(const control::TreeNode& in, int nodes) {
  TreeNode out;
  out.peer = value_of(in.peer());
  COPY(member, answered, denied, copies, routed);
  if (in.has_round_trip_us()) out.round_trip = std::chrono::microseconds(in.round_trip_us());
  for (const auto& slow : in.slow_consumers())
    out.slow_consumers.push_back({slow.name(), slow.lagging()});
  for (const int source : in.sources())
    out.sources.push_back(source < 0 || source >= nodes ? std::nullopt
                                                        : std::optional<std::size_t>(source));
  return out;
}

}  // namespace

error_code error_of(std::uint32_t error, std::uint32_t cause, std::string_view text) {
  return with_text(error == 0 ? errc::unreachable : static_cast<errc>(error),
                   static_cast<ErrorCause>(cause), text);
}

// A process remembers few texts, and that of a rate limit differs each time.
error_code error_of(const control::Failure& failure) {
  return error_of(failure.error(), failure.cause(),
                  failure.retry_after_ms() == 0 ? failure.text() : "");
}

error_code too_old_for(std::string_view option) {
  return with_text(
      errc::unsupported, {},
      fmt::format("this daemon does not support `{}` for a client: upgrade canopyd", option));
}

PeerInfo value_of(const control::Peer& in) {
  return {key_of(in.id()),
          in.name(),
          {in.addresses().begin(), in.addresses().end()},
          in.incarnation(),
          in.zone()};
}

MessageId value_of(const control::MessageId& in) { return node::to_message_id(from_proto(in)); }

GroupName value_of(const control::GroupName& in) { return {in.name(), in.creator()}; }

PublishResult value_of(const control::Published& in) {
  PublishResult out;
  if (in.has_id()) out.id = value_of(in.id());
  if (in.has_root()) out.root = value_of(in.root());
  COPY(epoch, position, persisted, duplicate, stored_in, no_subscribers);
  COPY(complete, unreachable_more, without_group, bypassed_root, out_of_reach);
  if (in.has_members()) out.members_reached = in.members();
  for (const control::Peer& peer : in.unreachable()) out.unreachable.push_back({value_of(peer)});
  return out;
}

Presence value_of(const control::Presence& in) {
  Presence out;
  COPY(members, complete, more_joined, more_left);
  for (const auto& member : in.joined()) out.joined.push_back({key_of(member.id()), member.name()});
  for (const auto& member : in.left()) out.left.push_back({key_of(member.id()), member.name()});
  return out;
}

CreateResult value_of(const control::Done& in) {
  CreateResult out{in.existed(), mode_of(in.mode())};
  if (in.has_retention()) out.retention = retention_of(in.retention());
  COPY(retention_differs, access_differs, flow_differs, subjects_differ);
  return out;
}

GroupDefinition value_of(const control::Access& in) {
  GroupDefinition out{
      value_of(in.group()), key_of(in.group_id()), mode_of(in.mode()), in.created(), {},
      in.version(),         in.created_by()};
  const auto grant = [](const control::Grant& given) { return node::to_grant(from_proto(given)); };
  if (in.has_access())
    out.access = AccessList{grant(in.access().publish()), grant(in.access().join()),
                            grant(in.access().manage())};
  return out;
}

GroupHistory value_of(const control::History& in) {
  GroupHistory out;
  COPY(epoch, first, last, bytes);
  out.retention = retention_of(in.retention());
  out.subjects.assign(in.subjects().begin(), in.subjects().end());
  for (const auto& consumer : in.consumers()) out.consumers[consumer.name()] = consumer.value();
  for (const auto& stored : in.consumer_filters())
    out.consumer_filters[stored.consumer()] = stored.filter();
  return out;
}

NodeStatus value_of(const control::Status& in) {
  NodeStatus out;
  out.self = value_of(in.self());
  out.state = named(in.state(), NodeState::stopped);
  COPY(cluster, cluster_uuid, digit_bits, leaf_set_size);
  COPY(table_entries, neighbors, links, groups, subscriptions);
  COPY(missing_neighbors, in_minority, rights_may_be_stale);
  out.stale_for = std::chrono::milliseconds(in.stale_for_ms());
  out.uptime = std::chrono::milliseconds(in.uptime_ms());
  out.leaves = peers_of(in.leaves());
  for (const auto& counter : in.counters())
    out.counters.push_back({counter.name(), counter.value()});
  return out;
}

std::vector<Finding> value_of(const control::Diagnosis& in) {
  std::vector<Finding> out;
  for (const auto& found : in.findings())
    out.push_back({found.check(), named(found.severity(), Finding::Severity::error),
                   found.message(), found.remedy()});
  return out;
}

Ring value_of(const control::Ring& in) { return {peers_of(in.peers()), in.complete()}; }

Route value_of(const control::Route& in) { return {key_of(in.key()), peers_of(in.hops())}; }

Tree value_of(const control::Tree& in) {
  Tree out{value_of(in.group()), key_of(in.group_id()), mode_of(in.mode()), {}};
  COPY(complete, stripes, sole_publisher);
  out.routes = static_cast<RouteState>(in.routes());
  for (const control::TreeNode& next : in.nodes()) {
    const std::size_t index = out.nodes.size();
    out.nodes.push_back(node_of(next, in.nodes_size()));
    if (!next.has_parent() || next.parent() >= index) continue;
    out.nodes.back().parent = next.parent();
    out.nodes[next.parent()].children.push_back(index);
  }
  return out;
}

MemberCount value_of(const control::MemberCount& in) { return {in.members(), in.complete()}; }

// The protocol does not name a group's children, or the path to its root.
std::vector<GroupInfo> value_of(const control::Groups& in) {
  std::vector<GroupInfo> out;
  for (const control::Group& group : in.groups()) {
    out.push_back({value_of(group.name()),
                   key_of(group.id()),
                   group.member(),
                   group.root(),
                   group.attached(),
                   mode_of(group.mode()),
                   {},
                   {},
                   {},
                   group.subscriptions()});
    if (group.has_parent()) out.back().parent = value_of(group.parent());
  }
  return out;
}

#undef COPY
#undef COPY_FIELD

}  // namespace canopy::client
