// Maps the members of each message to the fields of its Protobuf header. One list serves both
// directions: a Writer or a Reader (codec_state.hpp) runs through it. Used by the codec's own
// source files only.
#pragma once

#include <algorithm>

#include "base/for_each_name.hpp"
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

// Numbers, Booleans, enumerations, ids and texts.
#define SCALARS(...) CANOPY_FOR_EACH_NAME(SCALAR, __VA_ARGS__)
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
inline constexpr std::size_t subjects_bytes_max = 8192;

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

template <class Codec, class Struct, class Proto>
void chain_fields(Codec& codec, Struct& value, Proto& proto) {
  SCALAR_AS(chain_stream, chain.stream);
  SCALAR_AS(chain_index, chain.index);
  SCALAR_AS(chain_skipped, chain.skipped);
  SCALAR_AS(chain_continues, chain.continues);
}

// --- Parts of messages ---

FIELDS_OF(TableRow) {
  SCALARS(row);
  codec.bound(value.row, Id::bits - 1, "row");
  LIST(peers, limit::peers);
}

FIELDS_OF(GroupName) { SCALARS(name, creator); }

FIELDS_OF(MessageId) { SCALARS(publisher, incarnation, sequence); }

FIELDS_OF(Position) { SCALARS(epoch, sequence); }

FIELDS_OF(LoanRef) {
  PART(holder);
  SCALARS(serial);
}

FIELDS_OF(SlowConsumer) { SCALARS(name, lagging); }

FIELDS_OF(LostSubtree) {
  OPTIONAL(peer);
  OPTIONAL(up_to);
  SCALARS(for_ms, count);
}

FIELDS_OF(Reach) {
  SCALARS(members, complete);
  LIST(unreachable, limit::peers);
  SCALARS(more);
}

FIELDS_OF(Membership) { SCALARS(members, complete, itself, watched, drops); }

FIELDS_OF(MemberChanges) {
  LIST(joined, limit::member_names);
  LIST(left, limit::member_names);
  SCALARS(more_joined, more_left);
}

FIELDS_OF(MemberWord) {
  SCALARS(group);
  OPTIONAL(below);
  OPTIONAL(changes);
}

FIELDS_OF(Proof) { SCALARS(key, signature); }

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
  SCALARS(mark);
  LIST(ancestors, ancestors_max);
}

FIELDS_OF(GroupState) {
  SCALARS(group);
  PART(name);
  SCALARS(mode, epoch, version, created);
  OPTIONAL(closed);
  OPTIONAL(recovered);
  OPTIONAL(access);
  SCALARS(life, deleted_for_ms, first_store, first_gateway, subjects, created_by, log_created_ms);
  SCALARS(awaits_claims, served_ms, has_ledger, generation, deleted_generation, listing_root);
  LIST(publishers, GroupState::publishers_max);
  LIST(requests, GroupState::requests_max);
  SCALAR_AS(log_removed_life, log_removed.life);
  SCALAR_AS(log_removed_store, log_removed.store);
  SCALARS(ignore_subscribers, last_number);
  OPTIONAL(loan);
  codec.limit_size(value.subjects.size(), subjects_bytes_max, "subjects");
}

FIELDS_OF(ChunkRange) {
  SCALARS(stream, first, count);
  codec.expect(value.stream == 0 || (value.first != 0 && value.count != 0 &&
                                     value.count <= chunks_per_multicast_max),
               "its range of chunks is invalid");
  codec.bound(value.first, chunk_number_max, "first chunk");
}

// --- Pastry ---

FIELDS_OF(Heartbeat) { SCALARS(number, echo, lease_ms, mark); }

FIELDS_OF(Probe) { SCALARS(nonce); }

FIELDS_OF(ProbeReply) { SCALARS(nonce, tuning_s); }

FIELDS_OF(DistanceReport) { SCALARS(round_trip_us); }

FIELDS_OF(LeafProbe) {
  SCALARS(nonce, reply, active);
  LIST(leaves, limit::peers);
  LIST(failed, limit::peers);
  SCALARS(tuning_s);
  LIST(lasting, limit::peers);
}

FIELDS_OF(StateRequest) { SCALARS(nonce, part, row, column); }

FIELDS_OF(StateReply) {
  SCALARS(nonce, part, row, column);
  LIST(peers, limit::peers);
}

FIELDS_OF(RowAnnounce) { PART(row); }

FIELDS_OF(JoinRequest) {
  PART(joiner);
  SCALARS(nonce);
  LIST(rows, limit::rows);
}

FIELDS_OF(JoinReply) {
  SCALARS(nonce);
  LIST(leaves, limit::peers);
  LIST(rows, limit::rows);
}

FIELDS_OF(JoinDeferred) { SCALARS(nonce, retry_after_ms); }

FIELDS_OF(JoinDone) { SCALARS(nonce); }

FIELDS_OF(Departure) { LIST(leaves, limit::peers); }

FIELDS_OF(HopAck) { SCALARS(hop_id); }

FIELDS_OF(RouteTrace) {
  SCALARS(nonce);
  PART(origin);
  LIST(hops, limit::peers);
}

FIELDS_OF(RouteTraceReply) {
  SCALARS(nonce);
  LIST(hops, limit::peers);
}

FIELDS_OF(GatewayData) {
  SCALARS(durable);
  codec.frame_body(value.body);
}

FIELDS_OF(InterestData) {
  SCALARS(header);
  codec.frame_body(value.body);
}

// --- Trees ---

FIELDS_OF(GroupJoin) {
  codec.aliased_group(value.group, proto);
  PART(name);
  PART(child);
  SCALARS(nonce, entries);
  OPTIONAL(position);
  SCALARS(straight, claim);
  OPTIONAL(proof);
  OPTIONAL(last);
}

FIELDS_OF(JoinAck) {
  codec.aliased_group(value.group, proto);
  SCALARS(nonce);
  LIST(root_path, limit::peers);
  OPTIONAL(position);
  OPTIONAL(tracked);
  OPTIONAL(access);
  OPTIONAL(counted);
  SCALAR_AS(stream_latest, stream.latest);
  SCALAR_AS(stream_previous, stream.previous);
  OPTIONAL(loan);
  OPTIONAL(last);
  life_field(codec, value, proto);
  SCALARS(durable);
}

FIELDS_OF(JoinRefused) {
  codec.aliased_group(value.group, proto);
  SCALARS(nonce, reason, cut_off);
  OPTIONAL(last);
}

FIELDS_OF(Leave) {
  codec.aliased_group(value.group, proto);
  SCALARS(nonce, reason);
  OPTIONAL(since);
  LIST(lost, limit::lost);
}

FIELDS_OF(Orphaned) { codec.aliased_group(value.group, proto); }

FIELDS_OF(RootPathUpdate) {
  codec.aliased_group(value.group, proto);
  LIST(root_path, limit::peers);
}

FIELDS_OF(TreeHeartbeat) {
  SCALARS(parent_hash, parent_count, child_hash, child_count, parent_words);
}

FIELDS_OF(GroupSetPage) {
  SCALARS(as_parent, reply, first, last);
  codec.ids_as_body(value.groups);
}

FIELDS_OF(TreeRequest) {
  SCALARS(nonce);
  codec.aliased_group(value.group, proto);
  PART(origin);
  SCALARS(brief);
  OPTIONAL(proof);
}

FIELDS_OF(TreeReply) {
  SCALARS(nonce);
  codec.aliased_group(value.group, proto);
  SCALARS(in_tree, root, member);
  LIST(root_path, limit::peers);
  LIST(children, limit::peers);
  SCALARS(more_children);
  LIST(slow_consumers, limit::slow_consumers);
  SCALARS(messages, plan_stream);
  LIST(plan_sources, stripes_max);
  SCALARS(round_trip_us);
  OPTIONAL(position);
  OPTIONAL(below);
  SCALARS(error, durable);
  OPTIONAL(loan);
}

FIELDS_OF(Relocation) {
  codec.aliased_group(value.group, proto);
  SCALARS(entries);
  LIST(candidates, limit::peers);
  LIST(round_trips_us, limit::peers);
}

FIELDS_OF(MemberWords) {
  LIST(words, limit::groups);
  SCALARS(again);
}

FIELDS_OF(PresenceUpdate) {
  SCALARS(group, members, complete);
  OPTIONAL(changes);
}

// --- Roots and access lists ---

FIELDS_OF(GroupCreate) {
  PART(state);
  PART(origin);
  SCALARS(nonce);
  OPTIONAL(proof);
  SCALARS(within_ms);
}

FIELDS_OF(GroupCreateReply) { SCALARS(nonce, error, existed, mode); }

FIELDS_OF(GroupChange) {
  SCALARS(group);
  PART(name);
  PART(origin);
  SCALARS(nonce, kind, expected);
  OPTIONAL(access);
  OPTIONAL(proof);
  LIST(states, limit::states);
  SCALARS(within_ms, repeated);
}

FIELDS_OF(GroupChangeReply) {
  SCALARS(nonce, group, error, deleted, out_of_reach);
  LIST(states, limit::states);
}

FIELDS_OF(AccessUpdate) {
  SCALARS(group, durable);
  OPTIONAL(access);
  life_field(codec, value, proto);
}

FIELDS_OF(AccessClaim) {
  SCALARS(group, claim, mark);
  OPTIONAL(proof);
}

FIELDS_OF(RootAddress) {
  codec.aliased_group(value.group, proto);
  PART(root);
}

FIELDS_OF(RootStates) {
  SCALARS(nonce, handover, copies);
  LIST(states, limit::states);
  LIST(forgotten, limit::states);
}

FIELDS_OF(RootStatesAck) { SCALARS(nonce, leaving, differs); }

FIELDS_OF(RootStateRequest) {
  SCALARS(nonce);
  codec.aliased_group(value.group, proto);
}

FIELDS_OF(RootStateReply) {
  SCALARS(nonce);
  codec.aliased_group(value.group, proto);
  SCALARS(root);
  LIST(states, limit::states);
  SCALARS(bereft_for_ms, handover, catching_up, owes_copies);
}

FIELDS_OF(ReplicaDigest) { SCALARS(hash, count); }

// --- Publishing and flow control ---

FIELDS_OF(Publish) {
  codec.aliased_group(value.group, proto);
  PART(name);
  PART(id);
  PART(origin);
  SCALARS(ack, after);
  count_field(codec, value, proto);
  codec.expect_batch(value.count, value.id.sequence);
  SCALARS(waits_for_credit, within_ms);
  OPTIONAL(proof);
  SCALARS(reply_within_ms, in_filters, in_routes);
  SCALARS(holder, omitted);
  chain_fields(codec, value, proto);
  OPTIONAL(root);
  SCALAR_AS(acked_epoch, acked.epoch);
  SCALAR_AS(acked_sequence, acked.sequence);
  OPTIONAL(stored);
  codec.frame_body(value.body);
}

FIELDS_OF(PublishAck) {
  PART(id);
  SCALARS(error);
  OPTIONAL(root);
  SCALARS(epoch, sequence, ordered, pending);
  count_field(codec, value, proto);
  SCALARS(window, no_members, deleted, members_missing);
  OPTIONAL(reach);
  SCALARS(retry_after_ms);
}

FIELDS_OF(Multicast) {
  codec.aliased_group(value.group, proto);
  PART(id);
  SCALARS(epoch, sequence, stripe);
  count_field(codec, value, proto);
  SCALARS(after_congestion, key, in_filters, in_routes);
  codec.limit_size(value.key.size(), limit::key, "key");
  SCALAR_AS(ack_within_ms, tracking.within_ms);
  OPTIONAL_AS(round, tracking.round);
  SCALARS(reign);
  OPTIONAL_AS(asker, asking.asker);
  SCALAR_AS(reply_within_ms, asking.within_ms);
  OPTIONAL(stored);
  OPTIONAL(chunks);
  SCALARS(omitted);
  chain_fields(codec, value, proto);
  if (codec.is_in_part()) return;  // the head of a Chunk has no body
  codec.expect_batch(value.count, std::min(value.id.sequence, value.sequence));
  codec.frame_body(value.body);
}

FIELDS_OF(MulticastAck) {
  SCALARS(group);
  PART(id);
  OPTIONAL(round);
  SCALARS(state);
  OPTIONAL(reach);
  OPTIONAL(latest);
}

FIELDS_OF(AckRequest) {
  SCALARS(group);
  PART(id);
  OPTIONAL(round);
}

FIELDS_OF(CreditRequest) { SCALARS(group, mark, ignore_subscribers, draining); }

FIELDS_OF(Credit) { SCALARS(group, mark, window, slow, drops); }

FIELDS_OF(PublishHeld) { SCALARS(group, first, overflow); }

FIELDS_OF(StreamUpdate) {
  SCALARS(group);
  SCALAR_AS(latest, stream.latest);
  SCALAR_AS(previous, stream.previous);
  OPTIONAL(loan);
  OPTIONAL(last);
}

FIELDS_OF(LoanCall) {
  SCALARS(group, serial, step, count, number, reign, last_id, ignore_subscribers);
  SCALARS(takes_chains, drops);
  chain_fields(codec, value, proto);
  PART(origin);
  LIST(children, limit::peers);
  codec.frame_body(value.body);
}

FIELDS_OF(LoanData) {
  SCALARS(header);
  codec.frame_body(value.body);
}

FIELDS_OF(RecoveryData) {
  SCALARS(group, cached_ms);
  OPTIONAL(origin);
  LIST(peers, limit::peers);
  OPTIONAL(proof);
  codec.frame_body(value.body);
}

// --- Order and last messages ---

FIELDS_OF(EpochStart) {
  SCALARS(group, epoch);
  OPTIONAL(previous);
  SCALARS(exact);
}

FIELDS_OF(LostUpTo) {
  SCALARS(group);
  OPTIONAL(position);
  SCALARS(congestion);
}

FIELDS_OF(LatestPosition) {
  SCALARS(group);
  OPTIONAL(position);
}

FIELDS_OF(RefillRequest) {
  SCALARS(group);
  OPTIONAL(after);
  OPTIONAL(before);
}

FIELDS_OF(LastRequest) { SCALARS(group); }

FIELDS_OF(LastReply) {
  SCALARS(group);
  OPTIONAL(stamp);
  SCALARS(found, hint);
  OPTIONAL(id);
  SCALARS(epoch, sequence, reign);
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
  SCALARS(within_ms, wants_reply);
  LIST(passed_over, limit::passed_over);
  SCALARS(met_busy);
  SCALAR_AS(phase, balance.phase);
  SCALAR_AS(turn, balance.turn);
  SCALAR_AS(hops, balance.hops);
  OPTIONAL_AS(fallback, balance.fallback);
  SCALAR_AS(fallback_backlog, balance.fallback_backlog);
  SCALAR_AS(attempt, balance.attempt);
  SCALAR_AS(sharers, balance.sharers);
  SCALAR_AS(alone, balance.alone);
  SCALAR_AS(line, sender.line);
  SCALAR_AS(patient, sender.patient);
  SCALAR_AS(waited_us, sender.waited_us);
  SCALAR_AS(metered, sender.metered);
  codec.frame_body(value.body);
}

FIELDS_OF(AnycastReply) {
  PART(id);
  SCALARS(error);
  OPTIONAL(member);
  SCALARS(searching, retry_after_ms);
}

FIELDS_OF(AnycastInvitation) {
  SCALARS(group, line, wants_reply);
  OPTIONAL(search);
  SCALARS(room, backlog, in_turn, sharers, alone, metered);
}

FIELDS_OF(AnycastOffer) {
  SCALARS(group, line, wants_reply);
  PART(id);
  count_field(codec, value, proto);
  codec.expect_batch(value.count, value.id.sequence);
  OPTIONAL(proof);
  SCALARS(within_ms, serial, repeated, backlog_max, series);
  SCALARS(patient, waited_us, next_sequence, next_waited_us);
  codec.frame_body(value.body);
}

FIELDS_OF(AnycastReceipt) {
  PART(id);
  SCALARS(line, serial, taken, refusal, room, processed);
}

FIELDS_OF(AnycastWithdrawal) { SCALARS(group, line, wants_reply); }

FIELDS_OF(Reply) {
  PART(id);
  SCALARS(number, kind, last, status);
  codec.frame_body(value.body);
}

FIELDS_OF(ReplyAck) {
  PART(id);
  SCALARS(number, state);
}

FIELDS_OF(RequestCheck) { PART(id); }

FIELDS_OF(RequestCancel) { PART(id); }

// --- Relay plans ---

// Except in a Chunk, the group's id is sent whole, because an older peer skips these messages.
FIELDS_OF(PlanPlace) {
  PART(peer);
  SCALARS(version, from);
  codec.bound(value.from, chunk_number_max, "from");
  LIST(sources, stripes_max);
  LIST(sinks, limit::peers);
  LIST(sink_stripes, limit::peers);
}

FIELDS_OF(PlanUpdate) {
  SCALARS(group, stream, stripes, wants_reports);
  codec.expect(value.stripes != 0 && value.stripes <= stripes_max, "stripes is out of range");
  LIST(places, limit::peers);
  for (const PlanPlace& place : value.places)
    codec.expect(
        place.sources.size() == value.stripes && place.sinks.size() == place.sink_stripes.size(),
        "a place does not match its stripes");
}

FIELDS_OF(PlanEntry) {
  PART(peer);
  SCALARS(status, version, from);
  codec.bound(value.from, chunk_number_max, "from");
  SCALARS(invited, relays, uplink, saturated, site, drops);
}

FIELDS_OF(PlanReport) {
  SCALARS(group, stream);
  LIST(entries, limit::peers);
}

FIELDS_OF(Chunk) {
  codec.aliased_group(value.group, proto);
  SCALARS(stream, number);
  codec.bound(value.number, chunk_number_max, "number");
  SCALARS(floor);
  OPTIONAL(head);
  codec.frame_body(value.body);
  const Multicast* head = value.head.get();
  codec.expect(
      !head || (head->group == value.group && head->chunks && head->chunks.stream == value.stream &&
                head->chunks.first == value.number && value.floor <= value.number),
      "its head belongs to another chunk");
}

FIELDS_OF(ChunkRequest) {
  SCALARS(group, stream, from);
  codec.bound(value.from, chunk_number_max, "from");
  LIST(missing, limit::peers);
  for (const std::uint64_t number : value.missing) codec.bound(number, chunk_number_max, "missing");
}

FIELDS_OF(ChunkBarrier) {
  SCALARS(group, stream, kind, first);
  codec.bound(value.first, chunk_number_max, "first");
  SCALARS(last);
  codec.bound(value.last, chunk_number_max, "last");
  SCALARS(ack_within_ms, tracked);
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
#undef SCALARS
#undef SCALAR
#undef SCALAR_AS
#undef PART
#undef OPTIONAL
#undef OPTIONAL_AS
#undef LIST
