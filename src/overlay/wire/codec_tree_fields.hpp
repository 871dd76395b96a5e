// The lists of fields (codec_fields.hpp) of the messages about trees, roots and access lists, and
// of the parts that Scribe's messages share.
#pragma once

#include "overlay/wire/codec_field_lists.hpp"

namespace canopy::wire::detail {

// --- Parts of messages ---

FIELDS_OF(GroupName) { SCALARS(name, creator); }

FIELDS_OF(MessageId) { SCALARS(publisher, incarnation, sequence); }

FIELDS_OF(Position) { SCALARS(epoch, sequence); }

FIELDS_OF(PathRef) {
  PART(publisher);
  SCALARS(serial);
}

FIELDS_OF(PathList) {
  LIST(paths, PathList::paths_max);
  SCALARS(starts);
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
  SCALARS(awaits_claims, served_ms, generation, deleted_generation, listed_ms, gap_age_ms);
  SCALARS(ended, ended_age_ms);
  LIST(publishers, GroupState::publishers_max);
  LIST(requests, GroupState::requests_max);
  SCALAR_AS(log_removed_life, log_removed.life);
  SCALAR_AS(log_removed_store, log_removed.store);
  SCALARS(ignore_subscribers, last_number);
  codec.limit_size(value.subjects.size(), subjects_bytes_max, "subjects");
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
  OPTIONAL(direct);
  OPTIONAL(last);
  SCALARS(life, durable);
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
  SCALARS(parent_hash, parent_count, child_hash, child_count, parent_words, multicasts_sent,
          shortfalls);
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
  LIST(direct_publishers, PathList::paths_max);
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
  SCALARS(group, life, durable);
  OPTIONAL(access);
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

}  // namespace canopy::wire::detail
