// The part of Roots that lets an ordered group outlast this node's isolation.
//
// A node that hears no peer cannot tell whether it is cut off or the last survivor. An epoch of its
// own would make the ring's messages look old, so it begins one only for a local client. If no
// member has seen that epoch when the ring is back, the node withdraws it, and publishes its
// messages again. A node that already was the root continues after the messages of its replacement.
#include <algorithm>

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

bool Roots::is_cut_off() const {
  const MonoTime since = core_.pastry.last_heard_at();
  return core_.config.maintenance && core_.pastry.is_isolated() &&
         core_.pastry.counters().evictions != 0 && core_.now() < since + core_.config.retention;
}

// Links return one by one, and probes that were sent during the cut may still evict live peers.
bool Roots::is_rejoining(bool root_is_needed) const {
  const int heartbeats = root_is_needed ? rejoin_heartbeats_if_needed : rejoin_heartbeats;
  const Duration heartbeat = core_.config.heartbeat_interval;
  if (!failures_ ||
      core_.now() >= failures_->isolated_until + core_.answer_time(heartbeats * heartbeat))
    return false;
  return core_.pastry.leaf_set().empty() ||
         search_.peer_returned_at() >= failures_->isolated_until ||
         failures_->evicted_at[0] > failures_->isolated_until - 2 * heartbeat;
}

void Roots::isolation_ended(MonoTime began) {
  if (!core_.config.maintenance || core_.departing || (table_.groups.empty() && !failures_)) return;
  failures().isolated_until = core_.now();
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
  if (failures().isolated_until >= noticed_at) return;  // it was alone, and has returned already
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

// Returns whether the search must not end with this node serving the group yet.
bool Roots::postpone_takeover(const Id& id) {
  const Group* group = table_.find(id);
  const RootRecord* record = registry_.find(id);
  if (!core_.config.maintenance ||
      !(record ? is_user_ordered(record->state) && !record->state.deleted()
               : has_user_order(group)))
    return false;
  const Search& search = search_.at(id);
  const bool is_alone = core_.pastry.leaf_set().empty();
  if (record && record->is_own()) {
    const bool links_may_lag =
        failures_ && core_.now() < failures_->isolated_until + core_.config.heartbeat_interval;
    const bool expects_news =
        is_alone || links_may_lag || !search.unanswered.empty() ||
        (search.best && search.best->epoch > ordering_.last_position(id).epoch);
    if (!record->is_in_doubt() || !expects_news || !is_rejoining(true)) return false;
  } else if (is_cut_off()) {
    if (needs_root(id, search)) return false;
    const Duration left = core_.pastry.last_heard_at() + core_.config.retention - core_.now();
    give_up_search(id, std::max(left, core_.config.heartbeat_interval), Service::needs_majority);
    return true;
  } else if (const PeerRef closer = core_.pastry.next_hop(id); closer && is_rejoining(false)) {
    redirect_search(id, closer);
    return true;
  } else if (!is_rejoining(needs_root(id, search))) {
    // Only the failed root's children know where its order has ended.
    const bool knows_end = group && Ordering::recoverable(*group, false).end;
    const MonoTime limit =
        search.started + core_.answer_time(5 * core_.config.heartbeat_interval / 4);
    const Duration wait =
        core_.answer_time((knows_end ? 2 : 5) * core_.config.heartbeat_interval / 4);
    if (is_alone || !record || !record->is_rootless() || core_.pastry.has_left(record->root) ||
        core_.now() >= std::min(limit, std::max(orphans_until_, failures().evicted_at[0] + wait)))
      return false;
  }
  search_.prolong(id);
  return true;
}

// --- A root that was replaced ---

void Roots::epoch_overtaken(const Id& id) {
  const RootRecord& record = *registry_.find(id);
  if (!record.is_in_doubt() || !is_user_ordered(record.state)) return renew_epoch(id);
  if (!search_.start(id, {})) search_.prolong(id);
}

bool Roots::may_be_replaced(const Id& id) const {
  const RootRecord* record = is_rejoining(true) ? registry_.find(id) : nullptr;
  return record && is_user_ordered(record->state) && (record->is_in_doubt() || !record->is_own());
}

// The search of a root in doubt may have ended before the link to its replacement was back.
bool Roots::was_replaced(const RootRecord& record, const ReignEnd& end) const {
  if (end.is_withdrawn()) return false;
  if (record.is_in_doubt()) return true;
  return record.is_own() && !record.successor && is_user_ordered(record.state) &&
         !end.is_unused() && is_rejoining(false) &&
         end.closed > ordering_.last_position(record.state.group);
}

void Roots::succeed_replacement(const Id& id, RootRecord& record, const wire::GroupState& theirs) {
  GroupOrder& order = *table_.find(id)->order;
  const wire::Position own_end = order.stream.position();
  const bool was_cut_off = !core_.clock.is_stale(failures().isolated_until);
  const bool may_have_more = (record.rivalled || was_cut_off) && own_end != theirs.recovered;
  // This node's member has those messages ahead of the replacement's, so nobody may get them later.
  const bool diverged = order.diverged;
  const wire::Position recovered = diverged ? wire::Position{} : theirs.recovered;
  record.state.recovered = recovered;
  if (is_beyond(own_end, recovered)) order.latest_shared = std::make_unique<PublisherMarks>();
  serve(id, record, may_have_more ? Start::merge : Start::takeover, ReignEnd::of(theirs));
  if (diverged) record.merged_epoch = record.state.epoch;
  publishes_.resend_beyond(id, recovered);
}

// --- A root that only served its own publishers ---

void Roots::withdraw_epoch(const Id& id, const RootRecord& record) {
  GroupOrder* order = table_.find(id)->order.get();
  if (!order || order->scope != EpochScope::provisional) return;
  const auto [epoch, count] = ordering_.last_position(id);
  if (core_.departing || record.successor != record.replaced_root ||
      publishes_.kept_beyond(id, {epoch, 0}) != count)
    return order->end_provisional();
  order->scope = EpochScope::withdrawn;
  publishes_.resend_beyond(id, {epoch, 0});
}

// At the ring's root. If that peer dies before it has resent its messages, nothing else shows them.
void Roots::watch_resender(PeerRef peer, const Id& id) {
  auto& [heard_at, groups] = failures().resenders[peer];
  heard_at = core_.now();
  groups.push_back(id);
}

void Roots::probe_resenders() {
  std::erase_if(failures().resenders, [this](const auto& resender) {
    const auto& [heard_at, groups] = resender.second;
    if (core_.now() < heard_at + core_.config.outage_max()) {
      core_.send(resender.first, wire::RootStateRequest{.nonce = resend_probe_nonce});
      return false;
    }
    core_.in_slices(groups, [this](const Id& id) { report_gap(id); });
    return true;
  });
}

void Roots::on_resender_reply(PeerRef peer, bool is_resending) {
  auto& resenders = failures().resenders;
  if (!is_resending) resenders.erase(peer);
  if (resenders.contains(peer)) resenders[peer].first = core_.now();
}

}  // namespace canopy::scribe
