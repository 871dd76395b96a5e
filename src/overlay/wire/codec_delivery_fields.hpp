// The lists of fields (codec_fields.hpp) of the messages that carry contents, and of those that
// acknowledge, order and pace them.
#pragma once

#include "overlay/wire/codec_field_lists.hpp"

namespace canopy::wire::detail {

// --- Gateways and the interest table ---

FIELDS_OF(GatewayData) {
  SCALARS(durable);
  codec.frame_body(value.body);
}

FIELDS_OF(InterestData) {
  SCALARS(header);
  codec.frame_body(value.body);
}

// --- Publishing and flow control ---

FIELDS_OF(Publish) {
  codec.aliased_group(value.group, proto);
  PART(name);
  PART(id);
  PART(origin);
  SCALARS(ack, after);
  count_field(codec, value, proto);
  codec.expect_batch(value.count, value.id.sequence);
  SCALARS(within_ms);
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
  SCALARS(epoch, sequence);
  count_field(codec, value, proto);
  SCALARS(after_congestion, in_filters, in_routes);
  SCALAR_AS(ack_within_ms, tracking.within_ms);
  OPTIONAL_AS(round, tracking.round);
  SCALARS(reign);
  OPTIONAL_AS(asker, asking.asker);
  SCALAR_AS(reply_within_ms, asking.within_ms);
  OPTIONAL(stored);
  OPTIONAL(chunks);
  SCALARS(omitted);
  chain_fields(codec, value, proto);
  if (codec.is_in_part()) return;  // The head of a Chunk has no body.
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
}

FIELDS_OF(DirectCall) {
  SCALARS(group, serial, step, hops, is_member, drops, replaces_plan, ignore_subscribers);
  SCALARS(departs, age_ms, messages);
  chain_fields(codec, value, proto);
  OPTIONAL(origin);
  OPTIONAL(list);
  OPTIONAL(id);
  LIST(children, limit::peers);
  codec.frame_body(value.body);
}

FIELDS_OF(DirectData) {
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
  SCALARS(exact, abandoned);
  OPTIONAL(abandoned_after);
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
  SCALARS(epoch, sequence, reign, age_ms);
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
  SCALARS(line, serial, taken, refusal, room, processed, following);
}

FIELDS_OF(AnycastWithdrawal) { SCALARS(group, line, wants_reply); }

FIELDS_OF(Reply) {
  PART(id);
  SCALARS(number, kind, last, status);
  codec.frame_body(value.body);
}

FIELDS_OF(ReplyAck) {
  PART(id);
  SCALARS(number, state, following);
}

FIELDS_OF(RequestCheck) { PART(id); }

FIELDS_OF(RequestCancel) { PART(id); }

// --- Relay plans ---

FIELDS_OF(ChunkRange) {
  SCALARS(stream, first, count);
  codec.expect(value.stream == 0 || (value.first != 0 && value.count != 0 &&
                                     value.count <= chunks_per_multicast_max),
               "its range of chunks is invalid");
  codec.bound(value.first, chunk_number_max, "first chunk");
}

// Except in a Chunk, the group's id is sent whole.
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

}  // namespace canopy::wire::detail
