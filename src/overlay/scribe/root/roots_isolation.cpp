// The part of Roots that lets an ordered group outlast this node's isolation.
//
// A node that hears no peer cannot tell whether it is cut off or the last survivor. An epoch of its
// own would make the ring's messages look old, so it begins one only for a local client. If no
// member has seen that epoch when the ring is back, the node withdraws it, and publishes its
// messages again. A node that already was the root continues after the messages of its replacement.
#include <algorithm>

#include "overlay/scribe/recovery/records.hpp"
#include "overlay/scribe/root/roots.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe {

namespace {

// For how many heartbeat intervals after an isolation a node expects a missing root to turn up.
constexpr int rejoin_heartbeats = 10;
constexpr int rejoin_heartbeats_if_needed = 3;

bool has_user_order(const Group* group) {
  return group && group->order && is_user_group(*group->name());
}

}  // namespace

// Whether this node hears nobody, has evicted peers, and could still catch up from the ring's
// history if its links returned now.
bool Roots::is_cut_off() const {
  const MonoTime since = core_.pastry.last_heard_at();
  return core_.config.maintenance && core_.pastry.is_isolated() &&
         core_.pastry.counters().evictions != 0 && core_.now() < since + core_.config.retention;
}

// Whether an isolation has ended so recently that this node's view of the ring cannot be trusted.
// Links return one by one, and probes that were sent during the cut may still evict live peers.
// The time is shorter if somebody is waiting for a root.
bool Roots::is_rejoining(bool root_is_needed) const {
  if (!failures_) return false;
  const IsolationHistory& isolation = failures_->isolation;
  const int heartbeats = root_is_needed ? rejoin_heartbeats_if_needed : rejoin_heartbeats;
  const Duration heartbeat = core_.config.heartbeat_interval;
  if (!isolation.ended_within(core_.answer_time(heartbeats * heartbeat), core_.now())) return false;
  return core_.pastry.leaf_set().empty() ||
         isolation.has_changed_ring(search_.peer_returned_at(), heartbeat);
}

// Members of ordered groups look for their parents again, and roots for their replacements.
void Roots::isolation_ended(MonoTime began) {
  if (!core_.config.maintenance || core_.departing || (table_.groups.empty() && !failures_)) return;
  failures().isolation.isolation_ended(core_.now());
  const bool was_paused = core_.clock.is_stale(core_.now());
  for (auto& [id, group] : table_.groups) {
    if (!has_user_order(&group)) continue;
    if (group.standing() == Standing::joining) {
      tree_.look_for_parent(id, core_.config.heartbeat_interval / 20);
    } else if (group.standing() == Standing::root && group.order->scope == EpochScope::shared) {
      registry_.find(id)->change_role(RoleEvent::was_absent);
      group.order->diverged = !was_paused && group.order->delivered_own_at > began;
    }
  }
}

// The smaller side of a cut returns like a node that was alone. But the members on this side have
// had a root's last messages, so these must not get later positions.
void Roots::minority_ended(MonoTime noticed_at) {
  const bool has_returned_from_isolation = failures().isolation.ended_at() >= noticed_at;
  if (has_returned_from_isolation) return;
  isolation_ended(noticed_at);
  for (auto& [id, group] : table_.groups)
    if (has_user_order(&group) && group.standing() == Standing::root) group.order->diverged = true;
}

// --- Not taking over ---

void Roots::require_root(const Id& id) {
  Group* group = table_.find(id);
  if (!has_user_order(group)) return;
  group->order->root_required_at = core_.now();
  if (is_cut_off() && group->standing() == Standing::joining)
    tree_.look_for_parent(id, Duration::zero());
}

// Whether a held message, a local client or a new child is waiting for this node to serve. A member
// that already has a position can wait for the old root instead.
bool Roots::needs_root(const Id& id, const Search& search) const {
  const Group* group = table_.find(id);
  const auto waits = [&](const wire::RoutedBody& body) {
    if (const auto* request = get_if<wire::TreeRequest>(&body))
      return request->nonce != 0 && !is_cut_off();
    if (holds_alternative<wire::RecoveryData>(body) && is_cut_off())
      return group && group->is_member() && publishes_.kept_beyond(id, group->position()) != 0;
    const auto* change = get_if<wire::GroupChange>(&body);
    return !change || change->kind != wire::ChangeKind::look || !is_cut_off();
  };
  if (std::ranges::any_of(search.held, waits)) return true;
  if (!group) return false;
  if (group->is_member() &&
      (!group->position() || group->local.state() == LocalMember::State::entering))
    return true;
  if (is_cut_off())
    return group->order && group->order->root_required_at > core_.pastry.last_heard_at();
  return std::ranges::any_of(group->children,
                             [](const Child& child) { return !child.acknowledged; });
}

// Keeps a search for a user's ordered group from ending with this node as the root, if it is too
// early for that. Returns whether it has prolonged, redirected or given up the search.
bool Roots::postpone_takeover(const Id& id) {
  const RootRecord* record = registry_.find(id);
  const Search& search = search_.at(id);
  const auto has_order = [](const wire::GroupState& state) {
    return is_user_ordered(state) && !state.deleted();
  };
  const bool is_ordered =
      record ? has_order(record->state)
             : has_user_order(table_.find(id)) || (search.best && has_order(*search.best));
  if (!core_.config.maintenance || !is_ordered) return false;
  if (record && record->is_own()) {
    if (!expects_replacement(id, *record, search)) return false;
  } else if (is_cut_off()) {
    if (needs_root(id, search)) return false;
    const Duration left = core_.pastry.last_heard_at() + core_.config.retention - core_.now();
    give_up_search(id, std::max(left, core_.config.heartbeat_interval), Service::needs_majority);
    return true;
  } else if (const PeerRef closer = core_.pastry.next_hop(id); closer && is_rejoining(false)) {
    redirect_search(id, closer);
    return true;
  } else {
    const bool expects_old_root = is_rejoining(needs_root(id, search));
    if (!expects_old_root && !awaits_end_of_order(id, search)) return false;
  }
  search_.prolong(id);
  return true;
}

// Whether this root in doubt may still hear from a root that has replaced it.
bool Roots::expects_replacement(const Id& id, const RootRecord& record,
                                const Search& search) const {
  const bool has_just_returned =
      failures_ && failures_->isolation.ended_within(core_.config.heartbeat_interval, core_.now());
  const bool expects_news = core_.pastry.leaf_set().empty() || has_just_returned ||
                            !search.unanswered.empty() ||
                            (search.best && search.best->epoch > ordering_.last_position(id).epoch);
  return record.is_in_doubt() && expects_news && is_rejoining(true);
}

// Only the failed root's children know where its order has ended, so its successor gives them time
// to rejoin. The wait is shorter if some position is known already. A root that restarts before it
// has been evicted is its own successor, and counts that time from its start.
bool Roots::awaits_end_of_order(const Id& id, const Search& search) {
  const RootRecord* record = registry_.find(id);
  const bool root_has_left = record && record->is_rootless() && core_.pastry.has_left(record->root);
  if (root_has_left || core_.pastry.leaf_set().empty()) return false;
  // Quiet leaves are asked too, because their answers show that the root has failed alone.
  wire::Peers asked = state_found(id, search).publishers;
  for (const auto& leaf : core_.pastry.leaf_set().all())
    if (is_silent_since_eviction(leaf.peer) && !std::ranges::contains(asked, leaf.peer))
      asked.push_back(leaf.peer);
  const bool awaits_publishers = search_.awaits_order_ends(id, asked);
  const Group* group = table_.find(id);
  const bool knows_end = group && Ordering::recoverable(*group).end;
  const Duration heartbeat = core_.config.heartbeat_interval;
  const Duration longest = core_.answer_time(OrphanWait::after_silence(heartbeat));
  const Duration wait = knows_end ? core_.answer_time(heartbeat / 2) : longest;
  const MonoTime orphaned_at =
      std::max(failures().isolation.last_eviction_at(), core_.ring_changes.quiet_since());
  const MonoTime rejoined_at = std::max(orphans_until(), orphaned_at + wait);
  return awaits_publishers || core_.now() < std::min(search.started + longest, rejoined_at);
}

// An eviction takes seconds, so a peer that was heard just before it has not failed too.
bool Roots::is_silent_since_eviction(PeerRef peer) {
  const auto silence = core_.pastry.proximity().silence(peer, core_.now());
  const Duration margin = core_.config.heartbeat_interval / 10;
  return silence && core_.now() - *silence + margin < failures().isolation.last_eviction_at();
}

// Whether this node has just seen one peer fail, and no other. A root that has failed with other
// peers, or out of this node's sight, may be going on beyond a partition.
bool Roots::has_seen_single_failure() {
  const IsolationHistory& history = failures().isolation;
  const MonoTime failed_at = std::max(history.last_eviction_at(), core_.ring_changes.quiet_since());
  if (is_cut_off() || failed_at < core_.now() - core_.config.outage_max()) return false;
  if (history.earlier_failure_at() > failed_at - recovery::ledger_lifetime(core_.config))
    return false;
  return std::ranges::none_of(core_.pastry.leaf_set().all(), [&](const auto& leaf) {
    return core_.pastry.suspected(leaf.peer) || is_silent_since_eviction(leaf.peer);
  });
}

// Whether every publisher of the failed root has confirmed that nothing of its own lies beyond
// `end`. Members then need no warning.
bool Roots::is_order_whole(const RootRecord& record, const Search& search,
                           const wire::Position& end) {
  const wire::GroupState& state = record.state;
  const bool lists_all = record.listed_since != never && state.epoch == end.epoch &&
                         state.ended.empty() &&
                         record.gap_at < core_.now() - recovery::ledger_lifetime(core_.config);
  if (!lists_all || search.publishers_asked_at == never || !has_seen_single_failure()) return false;
  return std::ranges::all_of(state.publishers, [&](PeerRef publisher) {
    const auto answer = search.order_ends.find(publisher);
    std::optional<wire::Position> own;
    if (publisher == core_.self) own = publishes_.acknowledged_until(state.group);
    if (answer != search.order_ends.end()) own = answer->second;
    return own && *own <= end;
  });
}

// --- A root that was replaced ---

void Roots::epoch_overtaken(const Id& id) {
  const RootRecord& record = *registry_.find(id);
  if (!record.is_in_doubt() || !is_user_ordered(record.state)) {
    renew_epoch(id);
    return;
  }
  const bool is_under_way = search_.start(id, {});
  if (!is_under_way) search_.prolong(id);
}

bool Roots::may_be_replaced(const Id& id) const {
  const RootRecord* record = is_rejoining(true) ? registry_.find(id) : nullptr;
  return record && is_user_ordered(record->state) && (record->is_in_doubt() || !record->is_own());
}

// Whether a handover with this end comes from a root that has replaced this one. This root need not
// be in doubt any more, because its search may have ended before the link to that root was back.
bool Roots::was_replaced(const RootRecord& record, const ReignEnd& end) const {
  if (end.is_withdrawn()) return false;
  if (record.is_in_doubt()) return true;
  return record.is_own() && !record.successor && is_user_ordered(record.state) &&
         !end.is_unused() && is_rejoining(false) &&
         end.closed > ordering_.last_position(record.state.group);
}

// This node has abdicated, and now continues after its replacement's messages. It resends those of
// its own that the replacement had not recovered.
void Roots::succeed_replacement(const Id& id, RootRecord& record, const wire::GroupState& theirs) {
  GroupOrder& order = *table_.find(id)->order;
  const wire::Position own_end = order.stream.position();
  // A pause looks like an isolation too, so only one that ended after the latest stall counts.
  const bool was_cut_off = !core_.clock.is_stale(failures().isolation.ended_at());
  const bool may_have_more = (record.rivalled || was_cut_off) && own_end != theirs.recovered;
  // This node's member has those messages ahead of the replacement's, so nobody may get them later.
  const bool diverged = order.diverged;
  const wire::Position recovered = diverged ? wire::Position{} : theirs.recovered;
  if (diverged && theirs.recovered.epoch == own_end.epoch) {
    order.abandoned_after = theirs.recovered;
    order.abandoned = publishes_.kept_beyond(id, theirs.recovered);
  }
  record.state.recovered = recovered;
  if (is_beyond(own_end, recovered)) order.latest_shared = std::make_unique<PublisherMarks>();
  serve(id, record, may_have_more ? Start::merge : Start::takeover, ReignEnd::of(theirs));
  if (diverged) record.merged_epoch = record.state.epoch;
  publishes_.resend_beyond(id, recovered);
}

// --- A root that only served its own publishers ---

// A provisional epoch is withdrawn if the group goes back to the replaced root, and if this node
// stays and still keeps every message of that epoch. Otherwise the two orders are merged.
void Roots::withdraw_epoch(const Id& id, const RootRecord& record) {
  GroupOrder* order = table_.find(id)->order.get();
  if (!order || order->scope != EpochScope::provisional) return;
  const auto [epoch, count] = ordering_.last_position(id);
  const bool can_withdraw = !core_.departing && record.successor == record.replaced_root &&
                            publishes_.kept_beyond(id, {epoch, 0}) == count;
  if (!can_withdraw) {
    order->end_provisional();
    return;
  }
  order->scope = EpochScope::withdrawn;
  publishes_.resend_beyond(id, {epoch, 0});
}

// This runs at the root to which such epochs were given back (resenders.hpp).
void Roots::probe_resenders() {
  const auto probe = [this](PeerRef peer) {
    core_.send(peer, wire::RootStateRequest{.nonce = resend_probe_nonce});
  };
  const auto report = [this](const std::vector<Id>& groups) { report_gaps(groups); };
  failures().resenders.review(core_.now(), core_.config.outage_max(), probe, report);
}

}  // namespace canopy::scribe
