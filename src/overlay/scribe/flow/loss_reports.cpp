#include "overlay/scribe/flow/loss_reports.hpp"

#include "base/text/daemon_groups.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
#include "overlay/scribe/recovery/recovery.hpp"

namespace canopy::scribe {
namespace {

LossMeter& meter_of(Group& group) {
  if (!group.losses) group.losses = std::make_unique<LossMeter>();
  return *group.losses;
}

}  // namespace

void LossReports::begin_reign(Group& group, const Id& id, std::uint64_t previous) {
  if (group.order) return;  // An ordered group has positions instead of these numbers.
  const PeerDescriptor& self = core_.env.peers()[core_.self];
  ++reigns_;
  group.last_number = loss_number(self.id, self.incarnation, reigns_, 0);
  expect(group, id, {group.last_number, previous});
}

// A meter explains a reign only by the one just before it, so children must hear of each handover,
// even if the next one follows before the next tick.
void LossReports::announce_reign(const Id& id) {
  const Group* group = table_.find(id);
  if (!core_.config.maintenance || state(*group).previous == 0) return;
  announcements_.cancel(id);
  if (announce(id)) core_.start_timer(repeats_, id, core_.now() + core_.config.heartbeat_interval);
}

void LossReports::number(Group& group, wire::Multicast& message) {
  // A late message from another root also shows that members may have missed something.
  if (group.last_number == 0 || state(group).latest != group.last_number)
    begin_reign(group, message.group);
  group.last_number += message.count;
  message.sequence = group.last_number;
  received(group, message);
}

wire::StreamState LossReports::state(const Group& group) {
  return group.losses && !group.order ? group.losses->state() : wire::StreamState{};
}

void LossReports::begin_membership(Group& group) {
  if (!group.losses) return;
  group.losses->take_lost(core_.now());
  group.losses->take_root_change(core_.now());
}

void LossReports::received(Group& group, const wire::Multicast& message) {
  meter_of(group).note(message.sequence, core_.now(), message.count);
  schedule_report(group, message.group);
}

void LossReports::expect(Group& group, const Id& id, const wire::StreamState& stream) {
  if (stream.latest == 0) return;
  const wire::StreamState before = state(group);
  meter_of(group).expect(stream, core_.now());
  schedule_report(group, id);
  if (group.losses->oldest() != never && state(group) != before)
    recovery_->receiver().suspect_early(group, id);
  // Other children learn the position from their JoinAck.
  const bool has_attached_child = std::ranges::any_of(
      group.children, [](const Child& child) { return child.answered_for != 0; });
  if (!has_attached_child || state(group) == before) return;
  schedule_announcement(id);
  if (state(group).previous != before.previous) announce_reign(id);
}

void LossReports::on_update(PeerRef from, const wire::StreamUpdate& update) {
  Group* group = table_.find(update.group);
  if (!group || group->standing() == Standing::root) return;
  if (from != group->parent() && group->parent()) return;
  expect(*group, update.group, update.stream);
}

// An announcement to a child that cannot be reached breaks the link again, so the next one waits.
void LossReports::link_broken(PeerRef peer) {
  for (const auto& [id, group] : table_.groups) {
    const bool has_news = count_of(state(group).latest) != 0 || group.direct;
    if (!has_news || !group.children.contains(peer) || announcements_.contains(id)) continue;
    const Duration pause = repeats_.contains(id) ? core_.config.heartbeat_interval / 4 : Duration();
    core_.start_timer(announcements_, id, core_.now() + pause);
  }
}

void LossReports::schedule_report(Group& group, const Id& id) {
  const MonoTime oldest = group.losses->oldest();
  if (oldest == never || reports_.contains(id)) return;
  core_.start_timer(reports_, id, oldest + patience());
  recovery_->receiver().suspect_early(group, id);
}

void LossReports::tell(Group& group, const Id& id, std::uint64_t count, LossCause cause) {
  const bool may_recover = recovery_->receiver().suspect(group, id);
  if (!may_recover) tell_now(group, id, count, cause);
}

void LossReports::tell_now(const Group& group, const Id& id, std::uint64_t count, LossCause cause) {
  if (!group.is_member()) return;
  const wire::GroupName& name = *group.name();
  if (!is_housekeeping(name) && name.name != placement_group_name && !group.orders.durable) {
    core_.counters.multicasts_missed += count;
    if (count == 0) ++core_.counters.losses_unknown;
  }
  core_.upcalls.call([&events = core_.events, id, count, cause] { events.lost(id, count, cause); });
}

// Reports what has been missing since `due` or longer.
void LossReports::report_due(Group& group, const Id& id, MonoTime due) {
  if (const std::uint64_t count = group.losses->take_lost(due))
    tell(group, id, count, LossCause::peer_failure);
  if (group.losses->take_root_change(due)) tell(group, id, 0, LossCause::root_change);
}

void LossReports::close(Group& group, const wire::JoinRefused& end) {
  LossMeter& meter = meter_of(group);
  if (end.last.epoch == 0) meter.expect({end.last.sequence}, core_.now());
  report_due(group, end.group, core_.now());
  if (end.cut_off) tell(group, end.group, 0, LossCause::peer_failure);
}

void LossReports::report(Group& group, const Id& id) {
  // A parent's announcement can overtake the chunks of a relay plan. They are fetched if the plan
  // fails to deliver them, so the report waits.
  if (group.has_plans &&
      (table_.plans->is_draining(id) ||
       (table_.plans->awaits_chunks(id) && group.losses->awaits(state(group).latest)))) {
    core_.start_timer(reports_, id, core_.now() + patience() / 4);
    return;
  }
  report_due(group, id, core_.now() - patience());
  schedule_report(group, id);
}

void LossReports::schedule_announcement(const Id& id) {
  core_.start_timer(announcements_, id, core_.now());
}

// Sends this node's position to its children. Returns whether it has a position and children.
bool LossReports::announce(const Id& id) {
  const Group* group = table_.find(id);
  if (!group || state(*group).latest == 0) return false;
  table_.announce_paths(*group, id);
  for (const Child& child : group->children) {
    // A child whose messages are being dropped learns the count with its cause later.
    if (!group->may_get(child) || flow_.is_dropping(id, child.peer)) continue;
    table_.send_in_order(*group, child.peer, wire::StreamUpdate{id, state(*group)});
  }
  return !group->children.empty();
}

void LossReports::tick() {
  const MonoTime now = core_.now();
  for (const Id& id : reports_.take_due(now)) {
    Group* group = table_.find(id);
    if (group && group->losses) report(*group, id);
  }
  for (const Id& id : repeats_.take_due(now)) announce(id);
  for (const Id& id : announcements_.take_due(now)) {
    if (announce(id)) repeats_.schedule(id, now + core_.config.heartbeat_interval);
  }
}

}  // namespace canopy::scribe
