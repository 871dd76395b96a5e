// Maps the members of each message to the fields of its Protobuf header. One list serves both
// directions: a Writer or a Reader (codec_state.hpp) runs through it. Used by the codec's own
// source files only.
#pragma once

#include <algorithm>

#include "overlay.pb.h"
#include "overlay/wire/codec_state.hpp"
#include "overlay/wire/message.hpp"

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are parts of names.

// Begins the list of a struct, whose Protobuf message has the same name.
#define FIELDS_OF(Type)                                                                    \
  overlay::Type proto_type_of(const Type&);                                                \
  template <class Codec>                                                                   \
  void fields([[maybe_unused]] Codec& codec, typename Codec::template Struct<Type>& value, \
              typename Codec::template Proto<overlay::Type>& proto)

// A number, Boolean, enumeration, id or text.
#define SCALAR(name) SCALAR_AS(name, name)
#define SCALAR_AS(name, member)                   \
  if constexpr (Codec::writes)                    \
    proto.set_##name(codec.scalar(value.member)); \
  else                                            \
    codec.get(value.member, proto.name(), #name)

// A peer or a struct that is always sent.
#define PART(name)                                 \
  if constexpr (Codec::writes)                     \
    codec.put(proto.mutable_##name(), value.name); \
  else                                             \
    codec.get_required(value.name, proto.name(), proto.has_##name(), #name)

// One that is left out while it is empty.
#define OPTIONAL(name) OPTIONAL_AS(name, name)
#define OPTIONAL_AS(name, member)                                              \
  if constexpr (Codec::writes) {                                               \
    if (is_set(value.member)) codec.put(proto.mutable_##name(), value.member); \
  } else if (proto.has_##name())                                               \
  codec.get(value.member, proto.name(), #name)

#define LIST(name, size_max)                                      \
  if constexpr (Codec::writes)                                    \
    codec.put_list(proto.mutable_##name(), value.name, size_max); \
  else                                                            \
    codec.get_list(value.name, proto.name(), size_max, #name)

// NOLINTEND(bugprone-macro-parentheses)

namespace canopy::wire::detail {

// Far above any real stream, so that receivers can add to chunk numbers without an overflow.
inline constexpr std::uint64_t chunk_number_max = std::uint64_t{1} << 62;

template <class T>
bool is_set(const T& value) {
  if constexpr (std::equality_comparable<T>)
    return value != T{};
  else
    return static_cast<bool>(value);
}
inline bool is_set(const Reach& reach) {
  return reach.members != 0 || reach.complete || !reach.unreachable.empty() || reach.more != 0;
}
inline bool is_set(const MemberChanges& all) {
  return !all.joined.empty() || !all.left.empty() || all.more_joined != 0 || all.more_left != 0;
}

// The number of messages in a batch, which is sent as the number of those before the last.
template <class Codec, class Struct, class Proto>
void count_field(Codec& /*codec*/, Struct& value, Proto& proto) {
  if constexpr (Codec::writes)
    proto.set_preceding(value.count - 1);
  else
    value.count = proto.preceding() + 1;
}

template <class Codec, class Struct, class Proto>
void life_field(Codec& /*codec*/, Struct& value, Proto& proto) {
  if constexpr (Codec::writes) {
    if (value.life) proto.set_life(*value.life);
  } else if (proto.has_life()) {
    value.life = proto.life();
  }
}

// --- Parts of messages ---

FIELDS_OF(TableRow) {
  SCALAR(row);
  codec.bound(value.row, Id::bits - 1, "row");
  LIST(peers, limit::peers);
}

FIELDS_OF(GroupName) {
  SCALAR(name);
  SCALAR(creator);
}

FIELDS_OF(MessageId) {
  SCALAR(publisher);
  SCALAR(incarnation);
  SCALAR(sequence);
}

FIELDS_OF(Position) {
  SCALAR(epoch);
  SCALAR(sequence);
}

FIELDS_OF(SlowConsumer) {
  SCALAR(name);
  SCALAR(lagging);
}

FIELDS_OF(LostSubtree) {
  OPTIONAL(peer);
  OPTIONAL(up_to);
  SCALAR(for_ms);
  SCALAR(count);
}

FIELDS_OF(Reach) {
  SCALAR(members);
  SCALAR(complete);
  LIST(unreachable, limit::peers);
  SCALAR(more);
}

FIELDS_OF(Membership) {
  SCALAR(members);
  SCALAR(complete);
  SCALAR(itself);
  SCALAR(watched);
}

FIELDS_OF(MemberChanges) {
  LIST(joined, limit::member_names);
  LIST(left, limit::member_names);
  SCALAR(more_joined);
  SCALAR(more_left);
}

FIELDS_OF(MemberWord) {
  SCALAR(group);
  OPTIONAL(below);
  OPTIONAL(changes);
}

FIELDS_OF(Proof) {
  SCALAR(key);
  SCALAR(signature);
}

FIELDS_OF(Grant) {
  if constexpr (Codec::writes)
    proto.set_listed(!value.everybody);
  else
    value.everybody = !proto.listed();
  LIST(peers, grants_max);
  LIST(keys, grants_max);
}

FIELDS_OF(AccessList) {
  PART(publish);
  PART(join);
  PART(manage);
  codec.limit_size(grants_of(value), grants_max, "grants");
  SCALAR(mark);
  LIST(ancestors, ancestors_max);
}

FIELDS_OF(GroupState) {
  SCALAR(group);
  PART(name);
  SCALAR(mode);
  SCALAR(epoch);
  SCALAR(version);
  SCALAR(created);
  OPTIONAL(closed);
  OPTIONAL(access);
  SCALAR(life);
  SCALAR(deleted_for_ms);
  SCALAR(first_store);
  SCALAR_AS(log_removed_life, log_removed.life);
  SCALAR_AS(log_removed_store, log_removed.store);
  SCALAR(ignore_subscribers);
  SCALAR(last_number);
}

FIELDS_OF(ChunkRange) {
  SCALAR(stream);
  SCALAR(first);
  SCALAR(count);
  codec.expect(value.stream == 0 || (value.first != 0 && value.count != 0 &&
                                     value.count <= chunks_per_multicast_max),
               "its range of chunks is invalid");
  codec.bound(value.first, chunk_number_max, "first chunk");
}

// --- Pastry ---

FIELDS_OF(Heartbeat) {
  SCALAR(number);
  SCALAR(echo);
  SCALAR(lease_ms);
  SCALAR(mark);
}

FIELDS_OF(Probe) { SCALAR(nonce); }

FIELDS_OF(ProbeReply) {
  SCALAR(nonce);
  SCALAR(tuning_s);
}

FIELDS_OF(DistanceReport) { SCALAR(round_trip_us); }

FIELDS_OF(LeafProbe) {
  SCALAR(nonce);
  SCALAR(reply);
  SCALAR(active);
  LIST(leaves, limit::peers);
  LIST(failed, limit::peers);
  SCALAR(tuning_s);
}

FIELDS_OF(StateRequest) {
  SCALAR(nonce);
  SCALAR(part);
  SCALAR(row);
  SCALAR(column);
}

FIELDS_OF(StateReply) {
  SCALAR(nonce);
  SCALAR(part);
  SCALAR(row);
  SCALAR(column);
  LIST(peers, limit::peers);
}

FIELDS_OF(RowAnnounce) { PART(row); }

FIELDS_OF(JoinRequest) {
  PART(joiner);
  SCALAR(nonce);
  LIST(rows, limit::rows);
}

FIELDS_OF(JoinReply) {
  SCALAR(nonce);
  LIST(leaves, limit::peers);
  LIST(rows, limit::rows);
}

FIELDS_OF(JoinDeferred) {
  SCALAR(nonce);
  SCALAR(retry_after_ms);
}

FIELDS_OF(JoinDone) { SCALAR(nonce); }

FIELDS_OF(Departure) { LIST(leaves, limit::peers); }

FIELDS_OF(HopAck) { SCALAR(hop_id); }

FIELDS_OF(RouteTrace) {
  SCALAR(nonce);
  PART(origin);
  LIST(hops, limit::peers);
}

FIELDS_OF(RouteTraceReply) {
  SCALAR(nonce);
  LIST(hops, limit::peers);
}

FIELDS_OF(GatewayData) {
  SCALAR(durable);
  codec.frame_body(value.body);
}

// --- Trees ---

FIELDS_OF(GroupJoin) {
  codec.aliased_group(value.group, proto);
  PART(name);
  PART(child);
  SCALAR(nonce);
  SCALAR(entries);
  OPTIONAL(position);
  SCALAR(straight);
  SCALAR(claim);
  OPTIONAL(proof);
  OPTIONAL(last);
}

FIELDS_OF(JoinAck) {
  codec.aliased_group(value.group, proto);
  SCALAR(nonce);
  LIST(root_path, limit::peers);
  OPTIONAL(position);
  OPTIONAL(tracked);
  OPTIONAL(access);
  OPTIONAL(counted);
  SCALAR_AS(stream_latest, stream.latest);
  SCALAR_AS(stream_previous, stream.previous);
  OPTIONAL(last);
  life_field(codec, value, proto);
  SCALAR(durable);
}

FIELDS_OF(JoinRefused) {
  codec.aliased_group(value.group, proto);
  SCALAR(nonce);
  SCALAR(reason);
}

FIELDS_OF(Leave) {
  codec.aliased_group(value.group, proto);
  SCALAR(nonce);
  SCALAR(reason);
  OPTIONAL(since);
  LIST(lost, limit::lost);
}

FIELDS_OF(Orphaned) { codec.aliased_group(value.group, proto); }

FIELDS_OF(RootPathUpdate) {
  codec.aliased_group(value.group, proto);
  LIST(root_path, limit::peers);
}

FIELDS_OF(TreeHeartbeat) {
  SCALAR(parent_hash);
  SCALAR(parent_count);
  SCALAR(child_hash);
  SCALAR(child_count);
  SCALAR(parent_words);
}

FIELDS_OF(GroupSetPage) {
  SCALAR(as_parent);
  SCALAR(reply);
  SCALAR(first);
  SCALAR(last);
  codec.ids_as_body(value.groups);
}

FIELDS_OF(TreeRequest) {
  SCALAR(nonce);
  codec.aliased_group(value.group, proto);
  PART(origin);
  SCALAR(brief);
  OPTIONAL(proof);
}

FIELDS_OF(TreeReply) {
  SCALAR(nonce);
  codec.aliased_group(value.group, proto);
  SCALAR(in_tree);
  SCALAR(root);
  SCALAR(member);
  LIST(root_path, limit::peers);
  LIST(children, limit::peers);
  SCALAR(more_children);
  LIST(slow_consumers, limit::slow_consumers);
  SCALAR(messages);
  SCALAR(plan_stream);
  LIST(plan_sources, stripes_max);
  SCALAR(round_trip_us);
  OPTIONAL(position);
  OPTIONAL(below);
  SCALAR(error);
  SCALAR(durable);
}

FIELDS_OF(Relocation) {
  codec.aliased_group(value.group, proto);
  SCALAR(entries);
  LIST(candidates, limit::peers);
  LIST(round_trips_us, limit::peers);
}

FIELDS_OF(MemberWords) {
  LIST(words, limit::groups);
  SCALAR(again);
}

FIELDS_OF(PresenceUpdate) {
  SCALAR(group);
  SCALAR(members);
  SCALAR(complete);
  OPTIONAL(changes);
}

// --- Roots and access lists ---

FIELDS_OF(GroupCreate) {
  PART(state);
  PART(origin);
  SCALAR(nonce);
  OPTIONAL(proof);
  SCALAR(within_ms);
}

FIELDS_OF(GroupCreateReply) {
  SCALAR(nonce);
  SCALAR(error);
  SCALAR(existed);
  SCALAR(mode);
}

FIELDS_OF(GroupChange) {
  SCALAR(group);
  PART(name);
  PART(origin);
  SCALAR(nonce);
  SCALAR(kind);
  SCALAR(expected);
  OPTIONAL(access);
  OPTIONAL(proof);
  LIST(states, limit::states);
  SCALAR(within_ms);
  SCALAR(repeated);
}

FIELDS_OF(GroupChangeReply) {
  SCALAR(nonce);
  SCALAR(group);
  SCALAR(error);
  LIST(states, limit::states);
}

FIELDS_OF(AccessUpdate) {
  SCALAR(group);
  OPTIONAL(access);
  life_field(codec, value, proto);
}

FIELDS_OF(AccessClaim) {
  SCALAR(group);
  SCALAR(claim);
  SCALAR(mark);
  OPTIONAL(proof);
}

FIELDS_OF(RootAddress) {
  codec.aliased_group(value.group, proto);
  PART(root);
}

FIELDS_OF(RootStates) {
  SCALAR(nonce);
  SCALAR(handover);
  LIST(states, limit::states);
}

FIELDS_OF(RootStatesAck) {
  SCALAR(nonce);
  SCALAR(leaving);
  SCALAR(differs);
}

FIELDS_OF(RootStateRequest) {
  SCALAR(nonce);
  codec.aliased_group(value.group, proto);
}

FIELDS_OF(RootStateReply) {
  SCALAR(nonce);
  codec.aliased_group(value.group, proto);
  SCALAR(root);
  LIST(states, limit::states);
  SCALAR(bereft_for_ms);
  SCALAR(handover);
}

FIELDS_OF(ReplicaDigest) {
  SCALAR(hash);
  SCALAR(count);
}

// --- Publishing and flow control ---

FIELDS_OF(Publish) {
  codec.aliased_group(value.group, proto);
  PART(name);
  PART(id);
  PART(origin);
  SCALAR(ack);
  SCALAR(after);
  count_field(codec, value, proto);
  codec.expect_batch(value.count, value.id.sequence);
  SCALAR(waits_for_credit);
  SCALAR(within_ms);
  OPTIONAL(proof);
  SCALAR(reply_within_ms);
  OPTIONAL(stored);
  codec.frame_body(value.body);
}

FIELDS_OF(PublishAck) {
  PART(id);
  SCALAR(error);
  OPTIONAL(root);
  SCALAR(epoch);
  SCALAR(sequence);
  SCALAR(ordered);
  SCALAR(pending);
  count_field(codec, value, proto);
  SCALAR(window);
  OPTIONAL(reach);
  SCALAR(retry_after_ms);
}

FIELDS_OF(Multicast) {
  codec.aliased_group(value.group, proto);
  PART(id);
  SCALAR(epoch);
  SCALAR(sequence);
  SCALAR(stripe);
  count_field(codec, value, proto);
  SCALAR(after_congestion);
  SCALAR(key);
  codec.limit_size(value.key.size(), limit::key, "key");
  SCALAR_AS(ack_within_ms, tracking.within_ms);
  OPTIONAL_AS(round, tracking.round);
  SCALAR(reign);
  OPTIONAL_AS(asker, asking.asker);
  SCALAR_AS(reply_within_ms, asking.within_ms);
  OPTIONAL(stored);
  OPTIONAL(chunks);
  if (codec.is_in_part()) return;  // the head of a Chunk has no body
  codec.expect_batch(value.count, std::min(value.id.sequence, value.sequence));
  codec.frame_body(value.body);
}

FIELDS_OF(MulticastAck) {
  SCALAR(group);
  PART(id);
  OPTIONAL(round);
  SCALAR(state);
  OPTIONAL(reach);
  OPTIONAL(latest);
}

FIELDS_OF(AckRequest) {
  SCALAR(group);
  PART(id);
  OPTIONAL(round);
}

FIELDS_OF(CreditRequest) {
  SCALAR(group);
  SCALAR(mark);
  SCALAR(ignore_subscribers);
}

FIELDS_OF(Credit) {
  SCALAR(group);
  SCALAR(mark);
  SCALAR(window);
  SCALAR(slow);
}

FIELDS_OF(PublishHeld) {
  SCALAR(group);
  SCALAR(first);
  SCALAR(overflow);
}

FIELDS_OF(StreamUpdate) {
  SCALAR(group);
  SCALAR_AS(latest, stream.latest);
  SCALAR_AS(previous, stream.previous);
}

// --- Order and last messages ---

FIELDS_OF(EpochStart) {
  SCALAR(group);
  SCALAR(epoch);
  OPTIONAL(previous);
  SCALAR(exact);
}

FIELDS_OF(LostUpTo) {
  SCALAR(group);
  OPTIONAL(position);
  SCALAR(congestion);
}

FIELDS_OF(LatestPosition) {
  SCALAR(group);
  OPTIONAL(position);
}

FIELDS_OF(RefillRequest) {
  SCALAR(group);
  OPTIONAL(after);
  OPTIONAL(before);
}

FIELDS_OF(LastRequest) { SCALAR(group); }

FIELDS_OF(LastReply) {
  SCALAR(group);
  OPTIONAL(stamp);
  SCALAR(found);
  SCALAR(hint);
  OPTIONAL(id);
  SCALAR(epoch);
  SCALAR(sequence);
  SCALAR(reign);
  codec.frame_body(value.body);
}

// --- Anycasts and requests ---

FIELDS_OF(Anycast) {
  codec.aliased_group(value.group, proto);
  PART(id);
  PART(origin);
  LIST(visited, limit::peers);
  LIST(to_visit, limit::peers);
  OPTIONAL(proof);
  SCALAR(within_ms);
  SCALAR(wants_reply);
  LIST(passed_over, limit::passed_over);
  SCALAR(met_busy);
  SCALAR_AS(phase, balance.phase);
  SCALAR_AS(turn, balance.turn);
  SCALAR_AS(hops, balance.hops);
  OPTIONAL_AS(fallback, balance.fallback);
  SCALAR_AS(fallback_backlog, balance.fallback_backlog);
  SCALAR_AS(attempt, balance.attempt);
  codec.frame_body(value.body);
}

FIELDS_OF(AnycastReply) {
  PART(id);
  SCALAR(error);
  OPTIONAL(member);
  SCALAR(searching);
  SCALAR(retry_after_ms);
}

FIELDS_OF(Reply) {
  PART(id);
  SCALAR(number);
  SCALAR(kind);
  SCALAR(last);
  SCALAR(status);
  codec.frame_body(value.body);
}

FIELDS_OF(ReplyAck) {
  PART(id);
  SCALAR(number);
  SCALAR(state);
}

FIELDS_OF(RequestCheck) { PART(id); }

FIELDS_OF(RequestCancel) { PART(id); }

// --- Relay plans ---

// Except in a Chunk, the group's id is sent whole, because an older peer skips these messages.
FIELDS_OF(PlanPlace) {
  PART(peer);
  SCALAR(version);
  SCALAR(from);
  codec.bound(value.from, chunk_number_max, "from");
  LIST(sources, stripes_max);
  LIST(sinks, limit::peers);
  LIST(sink_stripes, limit::peers);
}

FIELDS_OF(PlanUpdate) {
  SCALAR(group);
  SCALAR(stream);
  SCALAR(stripes);
  SCALAR(wants_reports);
  codec.expect(value.stripes != 0 && value.stripes <= stripes_max, "stripes is out of range");
  LIST(places, limit::peers);
  for (const PlanPlace& place : value.places)
    codec.expect(
        place.sources.size() == value.stripes && place.sinks.size() == place.sink_stripes.size(),
        "a place does not match its stripes");
}

FIELDS_OF(PlanEntry) {
  PART(peer);
  SCALAR(status);
  SCALAR(version);
  SCALAR(from);
  codec.bound(value.from, chunk_number_max, "from");
  SCALAR(invited);
  SCALAR(relays);
  SCALAR(uplink);
  SCALAR(saturated);
}

FIELDS_OF(PlanReport) {
  SCALAR(group);
  SCALAR(stream);
  LIST(entries, limit::peers);
}

FIELDS_OF(Chunk) {
  codec.aliased_group(value.group, proto);
  SCALAR(stream);
  SCALAR(number);
  codec.bound(value.number, chunk_number_max, "number");
  SCALAR(floor);
  OPTIONAL(head);
  codec.frame_body(value.body);
  const Multicast* head = value.head.get();
  codec.expect(
      !head || (head->group == value.group && head->chunks && head->chunks.stream == value.stream &&
                head->chunks.first == value.number && value.floor <= value.number),
      "its head belongs to another chunk");
}

FIELDS_OF(ChunkRequest) {
  SCALAR(group);
  SCALAR(stream);
  SCALAR(from);
  codec.bound(value.from, chunk_number_max, "from");
  LIST(missing, limit::peers);
  for (const std::uint64_t number : value.missing) codec.bound(number, chunk_number_max, "missing");
}

FIELDS_OF(ChunkBarrier) {
  SCALAR(group);
  SCALAR(stream);
  SCALAR(kind);
  SCALAR(first);
  codec.bound(value.first, chunk_number_max, "first");
  SCALAR(last);
  codec.bound(value.last, chunk_number_max, "last");
  SCALAR(ack_within_ms);
  SCALAR(tracked);
  codec.bound(value.tracked, chunk_number_max, "tracked");
}

template <class T>
auto to_proto(Writer& writer, const T& from) {
  decltype(proto_type_of(from)) to;
  fields(writer, from, to);
  return to;
}

}  // namespace canopy::wire::detail

#undef FIELDS_OF
#undef SCALAR
#undef SCALAR_AS
#undef PART
#undef OPTIONAL
#undef OPTIONAL_AS
#undef LIST
