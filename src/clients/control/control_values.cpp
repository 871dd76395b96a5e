#include "clients/control/control_values.hpp"

#include <algorithm>
#include <memory>
#include <set>

#include "base/for_each_name.hpp"
#include "node/convert/access_text.hpp"
#include "overlay/peer/common/shared_content.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/wire/control_requests.hpp"

// Copies members of `source` to the fields of `out` that have the same names.
#define COPY(source, ...)                          \
  {                                                \
    const auto& from = (source);                   \
    CANOPY_FOR_EACH_NAME(COPY_MEMBER, __VA_ARGS__) \
  }
#define COPY_MEMBER(name) out.set_##name(from.name)

namespace canopy::node {

namespace {

std::string to_answer(const Key& key) { return control::to_proto(to_id(key)); }

control::GroupName to_answer(const GroupName& group) {
  return control::to_proto(wire::GroupName{group.name, group.creator});
}

control::MessageId to_answer(const MessageId& id) {
  return control::to_proto(wire::MessageId{to_id(id.publisher), id.incarnation, id.sequence});
}

control::Peer to_answer(const PeerInfo& peer) {
  control::Peer out;
  out.set_id(to_answer(peer.id));
  out.set_name(peer.name);
  for (const std::string& address : peer.addresses) out.add_addresses(address);
  COPY(peer, incarnation, zone);
  return out;
}

control::Counter to_answer(const Counter& counter) {
  control::Counter out;
  COPY(counter, name, value);
  return out;
}

control::MemberName to_answer(const MemberName& member) {
  control::MemberName out;
  out.set_id(to_answer(member.id));
  out.set_name(member.name);
  return out;
}

control::SlowConsumer to_answer(const SlowConsumer& consumer) {
  control::SlowConsumer out;
  COPY(consumer, name, lagging);
  return out;
}

control::Group to_answer(const GroupInfo& group) {
  control::Group out;
  *out.mutable_name() = to_answer(group.name);
  out.set_id(to_answer(group.id));
  COPY(group, member, root, attached);
  if (group.parent) *out.mutable_parent() = to_answer(*group.parent);
  out.set_depth(static_cast<std::uint32_t>(group.root_path.size()));
  out.set_children(group.children.size());
  out.set_subscriptions(group.subscriptions);
  out.set_mode(static_cast<std::uint32_t>(group.mode));
  return out;
}

control::TreeNode to_answer(const TreeNode& node) {
  control::TreeNode out;
  *out.mutable_peer() = to_answer(node.peer);
  if (node.parent) out.set_parent(static_cast<std::uint32_t>(*node.parent));
  COPY(node, member, answered, denied);
  for (const auto& item : node.slow_consumers) *out.add_slow_consumers() = to_answer(item);
  if (node.round_trip) out.set_round_trip_us(static_cast<std::uint32_t>(node.round_trip->count()));
  for (const auto& source : node.sources)
    out.add_sources(source ? static_cast<std::int32_t>(*source) : -1);
  out.set_copies(node.copies);
  out.set_routed(node.routed);
  return out;
}

control::BridgeCounts to_answer(const BridgeCounts& counts) {
  control::BridgeCounts out;
  COPY(counts, sent, duplicates, late, unseen, lost, refused, encoded, headers_left_out);
  return out;
}

control::Bridge to_answer(const BridgeInfo& bridge) {
  control::Bridge out;
  *out.mutable_group() = to_answer(bridge.group);
  COPY(bridge, queue, queue_url, joined, problem, filter, by_key, backlog);
  *out.mutable_counts() = to_answer(bridge.counts);
  return out;
}

template <class T>
control::AnswerEnvelope with_content(T answer, const wire::Headers& headers,
                                     const Payload& payload) {
  auto body = content_of(headers, payload, payload.size());
  if (!body) return control::make_answer(node::to_answer(body.error()));
  return control::make_answer(std::move(answer), std::move(*body));
}

// Cuts a list into pages, each a copy of `page` to which `add` appends entries.
template <class Item, class Page, class Entry>
std::vector<control::AnswerEnvelope> paged(const std::vector<Item>& items, const Page& page,
                                           Entry* (Page::*add)(),
                                           std::size_t size = control::page_size) {
  std::vector<control::AnswerEnvelope> answers;
  std::size_t next = 0;
  do {
    Page part = page;
    const std::size_t end = std::min(items.size(), next + size);
    for (; next < end; ++next) *(part.*add)() = to_answer(items[next]);
    answers.push_back(control::make_answer(std::move(part)));
  } while (next < items.size());
  return answers;
}

}  // namespace

AccessList to_access_list(const control::AccessRights& rights) {
  return {to_grant(from_proto(rights.publish())), to_grant(from_proto(rights.join())),
          to_grant(from_proto(rights.manage()))};
}

control::AccessRights to_rights(const AccessList& list) {
  control::AccessRights out;
  *out.mutable_publish() = control::to_proto(to_wire(list.publish));
  *out.mutable_join() = control::to_proto(to_wire(list.join));
  *out.mutable_manage() = control::to_proto(to_wire(list.manage));
  return out;
}

control::Status to_answer(const NodeStatus& status) {
  control::Status out;
  *out.mutable_self() = to_answer(status.self);
  out.set_state(std::string(to_string(status.state)));
  out.set_version(CANOPY_VERSION);
  COPY(status, cluster, cluster_uuid, founded, digit_bits, leaf_set_size);
  out.set_uptime_ms(static_cast<std::uint64_t>(status.uptime.count()));
  // In a small ring a peer may stand on both sides.
  std::set<Id> listed;
  for (const PeerInfo& leaf : status.leaves)
    if (listed.insert(to_id(leaf.id)).second) *out.add_leaves() = to_answer(leaf);
  COPY(status, table_entries, neighbors, links, groups, subscriptions);
  COPY(status, missing_neighbors, in_minority, rights_may_be_stale);
  out.set_stale_for_ms(static_cast<std::uint64_t>(status.stale_for.count()));
  for (const auto& item : status.counters) *out.add_counters() = to_answer(item);
  return out;
}

control::Published to_answer(const PublishResult& result) {
  control::Published out;
  *out.mutable_id() = to_answer(result.id);
  if (result.root) *out.mutable_root() = to_answer(*result.root);
  COPY(result, epoch, position, persisted, duplicate, stored_in, no_subscribers);
  COPY(result, without_group, bypassed_root, out_of_reach);
  if (result.members_reached) out.set_members(*result.members_reached);
  out.set_complete(result.complete);
  for (const UnreachableSubtree& subtree : result.unreachable)
    *out.add_unreachable() = to_answer(subtree.peer);
  out.set_unreachable_more(result.unreachable_more);
  return out;
}

control::Route to_answer(const Route& route, const PeerInfo& self) {
  control::Route out;
  out.set_key(to_answer(route.key));
  *out.mutable_self() = to_answer(self);
  for (const auto& item : route.hops) *out.add_hops() = to_answer(item);
  return out;
}

control::AnswerEnvelope to_answer(const Message& message) {
  control::Message out;
  *out.mutable_id() = to_answer(message.id);
  COPY(message, epoch, position, anycast, last, stored_at_ms);
  if (message.request) out.set_reply_within_ms(control::to_ms(message.request->within));
  return with_content(std::move(out), message.headers, message.payload);
}

control::AnswerEnvelope to_answer(const Message& run, std::uint32_t count) {
  control::MessageBatch out;
  *out.mutable_id() = to_answer(run.id);
  COPY(run, epoch, position, stored_at_ms);
  out.set_count(count);
  const std::string_view bytes = run.payload.view();
  Buffer batch(std::shared_ptr<const char[]>(run.payload.owner(), bytes.data()), 0, bytes.size());
  return control::make_answer(std::move(out), std::move(batch));
}

control::Access to_answer(const GroupDefinition& group) {
  control::Access out;
  *out.mutable_group() = to_answer(group.name);
  out.set_group_id(to_answer(group.id));
  out.set_mode(static_cast<std::uint32_t>(group.mode));
  out.set_created(group.created);
  out.set_created_by(group.created_by);
  if (group.access) *out.mutable_access() = to_rights(*group.access);
  out.set_version(group.access_version);
  return out;
}

control::Presence to_answer(const Presence& presence) {
  control::Presence out;
  COPY(presence, members, complete);
  for (const auto& item : presence.joined) *out.add_joined() = to_answer(item);
  for (const auto& item : presence.left) *out.add_left() = to_answer(item);
  COPY(presence, more_joined, more_left);
  return out;
}

control::Taken to_answer(const AnycastResult& result) {
  control::Taken out;
  *out.mutable_id() = to_answer(result.id);
  *out.mutable_member() = to_answer(result.member);
  return out;
}

control::RequestEnded to_answer(const RequestEnded& ended) {
  control::RequestEnded out;
  *out.mutable_id() = to_answer(ended.id);
  out.set_error(static_cast<std::uint32_t>(ended.reason.value()));
  out.set_text(ended.reason.message());
  return out;
}

control::Gap to_answer(const Gap& gap) {
  control::Gap out;
  COPY(gap, epoch, first, last);
  out.set_cause(static_cast<std::uint32_t>(gap.cause));
  return out;
}

control::Lost to_answer(const Lost& lost) {
  control::Lost out;
  COPY(lost, count, on_the_way);
  out.set_cause(static_cast<std::uint32_t>(lost.cause));
  return out;
}

control::Failure to_answer(const boost::system::error_code& error) {
  control::Failure out = failure_answer(static_cast<errc>(error.value()), error.message());
  out.set_cause(static_cast<std::uint32_t>(error_cause(error)));
  return out;
}

control::Failure failure_answer(errc error, std::string text) {
  control::Failure out;
  out.set_error(static_cast<std::uint16_t>(error));
  out.set_text(std::move(text));
  return out;
}

control::Done done_answer(bool existed, GroupMode mode) {
  control::Done out;
  out.set_existed(existed);
  out.set_mode(static_cast<std::uint32_t>(mode));
  return out;
}

std::vector<control::AnswerEnvelope> to_answers(const RequestResult& result,
                                                const boost::system::error_code& error) {
  std::vector<control::AnswerEnvelope> answers;
  for (const Reply& reply : result.replies) {
    control::Replied part;
    *part.mutable_id() = to_answer(result.id);
    *part.mutable_peer() = to_answer(reply.peer);
    part.set_status(reply.status);
    answers.push_back(with_content(std::move(part), reply.headers, reply.payload));
  }
  control::Replied end;
  *end.mutable_id() = to_answer(result.id);
  if (result.members) end.set_members(*result.members);
  end.set_complete(result.complete);
  end.set_declined(result.declined);
  end.set_dropped(result.dropped);
  if (error) {
    end.set_error(static_cast<std::uint16_t>(error.value()));
    end.set_text(error.message());
    end.set_cause(static_cast<std::uint32_t>(error_cause(error)));
  }
  answers.push_back(with_content(std::move(end), {}, {}));
  return answers;
}

std::vector<control::AnswerEnvelope> to_answers(const Ring& ring) {
  control::Ring out;
  out.set_complete(ring.complete);
  return paged(ring.peers, out, &control::Ring::add_peers);
}

std::vector<control::AnswerEnvelope> to_answers(const Tree& tree) {
  control::Tree out;
  *out.mutable_group() = to_answer(tree.group);
  out.set_group_id(to_answer(tree.group_id));
  out.set_complete(tree.complete);
  out.set_mode(static_cast<std::uint32_t>(tree.mode));
  out.set_stripes(static_cast<std::uint32_t>(tree.stripes));
  out.set_routes(static_cast<std::uint32_t>(tree.routes));
  out.set_sole_publisher(tree.sole_publisher);
  return paged(tree.nodes, out, &control::Tree::add_nodes);
}

std::vector<control::AnswerEnvelope> to_answers(const std::vector<GroupInfo>& groups) {
  return paged(groups, control::Groups(), &control::Groups::add_groups);
}

std::vector<control::AnswerEnvelope> to_answers(const std::vector<BridgeInfo>& bridges) {
  return paged(bridges, control::Bridges(), &control::Bridges::add_bridges,
               control::bridge_page_size);
}

}  // namespace canopy::node

#undef COPY
#undef COPY_MEMBER
