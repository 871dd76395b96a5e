// The part of Roots that deals with a second root of the same group, called a rival.
//
// A root that was paused may have been replaced, so it is in doubt until a search has ended. After
// a partition, each side may have a root, so both look for the other while the rings merge. Of two
// roots, the one that is farther from the id hands over (roots_handover.cpp). Members are told that
// they may have missed the rival's messages, also if the rival has died before it could hand over.
#include <algorithm>
#include <vector>

#include "base/rare.hpp"
#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/members/tracking.hpp"
#include "overlay/scribe/recovery/recovery.hpp"
#include "overlay/scribe/root/roots.hpp"

namespace canopy::scribe {

namespace {

// A root that has failed within so many heartbeats of a partition's end may have been a rival.
constexpr int lost_rival_heartbeats = 10;
// Several holders report the same lost rival. Within so many heartbeats, only the first counts.
constexpr int rival_report_heartbeats = 5;

}  // namespace

// --- Suspecting a rival ---

// Another root may have served the held messages meanwhile. A sender that still waits repeats its
// message.
void Roots::doubt() {
  for (auto& [id, record] : registry_.records()) record.change_role(RoleEvent::was_absent);
  search_.drop_held();
}

void Roots::peer_returned(PeerRef peer) {
  failures().roots.peer_returned(peer, core_.env.peers(), core_.now());
  search_.peer_returned();
  // After a short cut, this node may have given up children that have no other root.
  const Duration heartbeat = core_.config.heartbeat_interval;
  const bool was_cut_off = failures().isolation.take_recent_cut(core_.now(), heartbeat);
  const RivalEvent event = core_.pastry.leaf_set().empty() ? RivalEvent::peer_returned_to_lone_node
                                                           : RivalEvent::peer_returned;
  for (auto& [id, record] : registry_.records()) {
    // A root that is stopping may have left the tree already.
    const Group* group = was_cut_off && record.is_own() ? table_.find(id) : nullptr;
    if (group && may_lose_orphans(record) && group->lost) {
      record.orphans_until = core_.now() + core_.answer_time(OrphanWait::after_silence(heartbeat));
      failures().orphans.extend_to(record.orphans_until);
      core_.wake_at(record.orphans_until);
    }
    record.change_rival_check(event);
  }
}

// The small side of a partition may first learn of its end from a message, whose origin never
// noticed the absence. Returns whether the origin is such a peer, and then merges the rings.
bool Roots::meet_stranger(const wire::RoutedBody& body) {
  const pastry::LeafSet& leaves = core_.pastry.leaf_set();
  const bool may_be_small_side =
      core_.pastry.counters().evictions != 0 && leaves.size() < leaves.capacity() / 2;
  if (!may_be_small_side) return false;
  PeerRef origin = core_.self;
  if (const auto* publish = get_if<wire::Publish>(&body)) origin = publish->origin;
  if (const auto* anycast = get_if<wire::Anycast>(&body)) origin = anycast->origin;
  if (origin == core_.self || leaves.contains(origin)) return false;
  if (!search_.rings_are_merging()) peer_returned(origin);
  core_.pastry.meet(origin);
  return true;
}

bool Roots::hold_in_doubt(const Id& id, const wire::RoutedBody& body) {
  const bool from_stranger = meet_stranger(body);
  const RootRecord* record = registry_.find(id);
  if (!record) return false;
  const bool seeks_rival = record->rival_check() != RivalCheck::none && search_.contains(id);
  if (record->is_in_doubt() || seeks_rival) {
    hold(id, body);
    return true;
  }
  // A publisher that sends directly is on this side, unless it remembers this root from before the
  // partition.
  const bool may_be_from_other_side =
      from_stranger || record->rival_check() == RivalCheck::due_after_isolation;
  if (!may_be_from_other_side) return false;
  return hold_for_rival(id, body);
}

bool Roots::hold_for_rival(const Id& id, const wire::RoutedBody& body) {
  const RootRecord* record = search_.rings_are_merging() ? registry_.find(id) : nullptr;
  if (!record || record->rival_check() == RivalCheck::none) return false;
  hold(id, body);
  return true;
}

// --- Finding one ---

// Another root has replaced this one, and hands the group back because this node is closer. This
// node stops serving, so that it can continue where the other's messages end.
void Roots::abdicate(const Id& id, RootRecord& record) {
  rare<"roots: one in doubt finds another">();
  record.change_role(RoleEvent::service_stopped);
  // A node that has given up peers may have been on one side of a partition before its pause.
  record.rivalled = core_.pastry.counters().evictions != 0;
  Group* group = table_.find(id);
  ordering_.resign(*group);
  if (group->order) group->order->abdicated = true;
  group->become_searching();
}

// The search has found no other root. But if a holder has a later state, there was one meanwhile,
// and this root's next epoch must come after that root's.
void Roots::confirm_still_root(RootRecord& record, const Search& search) {
  record.change_role(RoleEvent::search_ended);
  if (!search.best || !supersedes(*search.best, record.state)) return;
  // The later state is from the successor, which has been told where this root ends.
  if (record.successor && record.given) return;
  const bool is_kept = keep(*search.best);
  if (!is_kept || !record.is_own()) return;
  rare<"roots: one in doubt had a stand-in meanwhile">();
  tell_of_rival(*search.best, record);
}

// A rival has handed over to this node, which serves the group too. The rival's tree moves below
// this one, and neither tree has had the other's messages.
void Roots::merge_with_rival(Group& group, RootRecord& record, const wire::GroupState& theirs) {
  const Id& id = theirs.group;
  rare<"roots: two roots become one">();
  ++core_.counters.roots_merged;
  // If the rival has numbered nothing, this root's members have missed nothing.
  const bool is_unused = record.taken.is_unused() && !record.successor;
  if (!is_unused) report_other_order(theirs);
  if (record.successor) transfers_.cancel(record.successor, Purpose::handover, id);
  record.successor = {};
  group.become_root();
  if (is_unused) {
    begin_epoch(id, record, ordering_.last_position(id), Succession::rival_unused);
    losses_.begin_reign(group, id, group.last_number);
  } else {
    begin_epoch(id, record);
    record.merged_epoch = record.state.epoch;
    losses_.begin_reign(group, id);
  }
  states_.replicate(id, record);
}

// --- A rival that cannot hand over (failed_roots.hpp) ---

void Roots::report_lost_rivals() {
  const Duration window =
      core_.answer_time(lost_rival_heartbeats * core_.config.heartbeat_interval);
  const auto probe = [this](PeerRef root) {
    core_.send(root, wire::RootStateRequest{.nonce = liveness_probe_nonce});
  };
  const auto report = [this](const std::vector<Id>& groups) { report_gaps(groups); };
  failures().roots.review(core_.now(), window, core_.config.outage_max(), probe, report);
}

void Roots::report_gaps(const std::vector<Id>& groups) {
  core_.in_slices(groups, [this](const Id& id) { report_gap(id); });
}

// The report is an offer whose state names an end.
void Roots::report_gap(const Id& id) {
  const RootRecord* record = registry_.find(id);
  if (!record) return;
  wire::GroupState state = RootRegistry::told(*record, core_.now());
  state.closed = every_round;
  if (record->is_own()) {
    adopt(state);
  } else {
    states_.offer(state);
  }
}

// Tells the members that they may have missed the messages of another root.
void Roots::tell_of_rival(const wire::GroupState& theirs, RootRecord& record) {
  const Id& id = theirs.group;
  record.rival_told_until = core_.now() + rival_report_heartbeats * core_.config.heartbeat_interval;
  tracking_.root_lost(*table_.find(id), {});  // This node does not know the rival's tree.
  publishers().add_rival(*table_.find(id), theirs);
  renew_epoch(id);
  losses_.begin_reign(*table_.find(id), id);
  await_claims(record);
}

}  // namespace canopy::scribe
