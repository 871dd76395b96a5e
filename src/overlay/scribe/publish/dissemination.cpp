#include "overlay/scribe/publish/dissemination.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include <canopy/error.hpp>

#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/common/time_left.hpp"
#include "overlay/scribe/flow/flow_control.hpp"
#include "overlay/scribe/flow/loss_reports.hpp"
#include "overlay/scribe/members/tracking.hpp"
#include "overlay/scribe/order/ordering.hpp"
#include "overlay/scribe/recovery/recovery.hpp"
#include "overlay/scribe/root/roots.hpp"
#include "overlay/scribe/tree/tree.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::scribe {

namespace {

constexpr std::size_t groups_admitted_without_pause = 32;
constexpr Duration admission_pause_per_group = std::chrono::microseconds(2);
constexpr Duration fruitless_admission_pause_max = std::chrono::milliseconds(20);

bool is_known(const Group& group, const wire::Publish& publish) {
  return group.order ? group.order->has(publish) : group.has_seen(publish.id);
}

// A retry overlaps in part if its publisher has cut the batch differently before.
bool is_partly_known(const Group& group, const wire::Publish& publish) {
  if (!group.order) return group.has_seen_part(publish.id, publish.count);
  return publish.count > 1 && !group.order->knows(publish.id) &&
         group.order->knows(wire::first_id(publish));
}

}  // namespace

Dissemination::Dissemination(Environment& core, GroupTable& table, Roots& roots, Tree& tree,
                             Ordering& ordering, Tracking& tracking, Publisher& publisher,
                             FlowControl& flow, LossReports& losses, DirectPaths::Owner& direct)
    : core_(core),
      table_(table),
      roots_(roots),
      tree_(tree),
      ordering_(ordering),
      tracking_(tracking),
      publisher_(publisher),
      flow_(flow),
      losses_(losses),
      direct_(direct),
      admission_(core.config) {}

// --- At the root ---

void Dissemination::serve(const wire::Publish& publish, Way way) {
  Group* group = table_.find(publish.group);
  if (*group->name() != publish.name) return acknowledge(publish, errc::name_conflict, way);
  if (roots_.hold_in_doubt(publish.group, publish)) return;
  if (!may_publish(publish, way)) return;
  const bool tracked = publish.ack == wire::AckMode::members;
  const bool is_retry = tracked ? tracking_.is_own(publish.id) : is_known(*group, publish);
  if (!is_retry && roots_.must_wait(publish.group)) return refuse_for_now(publish);
  roots_.publishers().add(publish.group, publish.origin);
  if (is_crowded(core_)) direct_.make_paths().registry().invite(*group, publish);
  if (is_retry || (!admission_.holds(publish.group) && !admission_.follows_refusal(publish) &&
                   can_admit(*group, publish))) {
    serve_allowed(publish, way);
  } else {
    if (group->standing() == Standing::handing_over) roots_.send_state_ahead(publish.group);
    // A held publish does not remember its way.
    if (publish.ack == wire::AckMode::none && group->standing() == Standing::root)
      acknowledge(publish, {}, way);
    hold(publish);
  }
}

// A root that hands over has told its successor where its messages end, and sends no more.
bool Dissemination::can_admit(const Group& group, const wire::Publish& publish) const {
  return group.standing() == Standing::root && !(group.order && group.order->is_catching_up()) &&
         !roots_.awaits_orphans(publish.group) &&
         !roots_.publishers().delays_publishes(publish.group) && flow_.has_credit(group, publish) &&
         (publish.ack != wire::AckMode::members || tracking_.has_room_for(publish.body)) &&
         table_.plans->admits(group, publish);
}

void Dissemination::hold(const wire::Publish& publish) {
  const MonoTime now = core_.now();
  if (admission_.hold(publish, now)) {
    core_.counters.publishes_held += publish.count;
    if (notify_at_ != never) return;
    notify_at_ = core_.start_timer(now + core_.config.request_retry_interval / 4);
  } else if (publish.ack != wire::AckMode::none) {
    ++core_.counters.publishes_shed;
    notify({publish.origin, {publish.group, publish.id.sequence, true}});
  } else {
    // This publisher would not retry. Without credit, a loss is at least reported to subscribers.
    for (const wire::Publish& earlier : admission_.take_all(publish.group, publish.origin, now))
      serve_held(earlier);
    serve_held(publish);
  }
}

bool Dissemination::admit() {
  if (admission_.empty()) return false;
  if (core_.now() < admit_from_) {
    core_.wake_at(admit_from_);
    return false;
  }
  // This runs after every message, so a look at very many groups is followed by a pause.
  const std::vector<Id> groups = admission_.groups();
  if (groups.size() > groups_admitted_without_pause)
    admit_from_ =
        core_.now() + admission_pause_per_group * static_cast<Duration::rep>(groups.size());
  bool any = false;
  for (const Id& id : groups) {
    while (admission_.holds(id)) {
      const Group* group = table_.find(id);
      if (group && group->serves_as_root() && !can_admit(*group, admission_.peek(id))) break;
      serve_held(admission_.take(id, core_.now()));
      any = true;
    }
  }
  if (!any && admit_from_ > core_.now())
    admit_from_ += std::min(16 * (admit_from_ - core_.now()), fruitless_admission_pause_max);
  return any;
}

// The group may have changed its root or its access list meanwhile.
void Dissemination::serve_held(const wire::Publish& publish) {
  const Group* group = table_.find(publish.group);
  if (group && !group->root_role() && group->untold_parent()) {
    core_.send(group->untold_parent(), publish);  // the root that this node has handed over to
  } else if (!group || !group->serves_as_root() || *group->name() != publish.name) {
    core_.pastry.route(publish.group, publish);
  } else if (may_publish(publish, Way::direct)) {
    serve_allowed(publish, Way::direct);
  }
}

void Dissemination::notify(const Admission::Notice& notice) {
  if (notice.publisher == core_.self) {
    publisher_.on_held(notice.message);
  } else {
    core_.send(notice.publisher, notice.message);
  }
}

void Dissemination::tick() {
  const MonoTime now = core_.now();
  if (now < notify_at_) return;
  for (const Admission::Notice& notice : admission_.notices(now)) {
    // A handover that hangs is a failure, so publishers may time out.
    const Group* group = table_.find(notice.message.group);
    if (group && group->standing() == Standing::root) notify(notice);
  }
  notify_at_ = admission_.empty() ? never : now + core_.config.request_retry_interval / 4;
}

// Rate limits are exact to the message, so a root that has them asks for single messages.
std::uint32_t Dissemination::publisher_window() const {
  return core_.access.limits_rates() ? 0 : admission_.publisher_window();
}

// Else it has said so, or counted what nobody asks about. What has been let through
// once is asked about as often as its publisher likes.
bool Dissemination::may_publish(const wire::Publish& publish, Way way) {
  const Group* group = table_.find(publish.group);
  if (group->orders.durable && !publish.stored && publish.reply_within_ms == 0) {
    acknowledge(publish, errc::unsupported, way);  // tells the publisher to store it first
    return false;
  }
  if (!group->orders.durable && publish.stored && publish.in_filters) {
    acknowledge(publish, errc::no_such_group, way);  // a log's subject is not for this group
    return false;
  }
  const wire::AccessRef list = group->list();
  const bool open = grant_of(list, wire::Right::publish).everybody;
  if (open && (!core_.access.limits_rates() || !is_rate_limited(publish.name))) return true;
  if (is_known(*group, publish) && !is_partly_known(*group, publish)) return true;
  const Duration wait =
      core_.access.wait_to_publish(publish.origin, publish.id, publish.body.size(), publish.count);
  if (wait != Duration::zero()) {
    ++core_.counters.publishes_over_rate;
    acknowledge(publish, errc::limit, way, {}, wait);
    return false;
  }
  const auto allows = [&](const wire::AccessRef& by) {
    return core_.access.allows(by, wire::Right::publish, publish.group, publish.origin,
                               publish.proof);
  };
  // The log may have stored and acknowledged it before the list changed.
  const bool was_allowed = publish.stored && group->orders.durable && group->access &&
                           core_.now() < group->access->former_until &&
                           allows(group->access->former_list);
  if (!was_allowed && !allows(list)) {
    ++core_.counters.publishes_denied;
    acknowledge(publish, errc::denied, way);
    return false;
  }
  return true;
}

void Dissemination::serve_allowed(const wire::Publish& publish, Way way) {
  Group* group = table_.find(publish.group);
  const bool tracked = publish.ack == wire::AckMode::members;
  if (tracked && tracking_.is_own(publish.id)) return acknowledge(publish, {}, way);
  if (is_partly_known(*group, publish)) {
    for (const wire::Publish& single : wire::split(publish)) serve_allowed(single, Way::direct);
    return;
  }
  if (!group->is_member() && group->children.empty())
    roots_.eviction().note_published(publish.group);
  group->orders.ignore_subscribers = roots_.record(publish.group)->state.ignore_subscribers;
  if (tracked && !tracking_.has_room_for(publish.body)) {
    // The answer then says of nobody that he has it.
    ++core_.counters.tracked_refused;
    wire::Publish untracked = publish;
    untracked.ack = wire::AckMode::root;
    return serve_allowed(untracked, way);
  }
  const bool handing_over = group->standing() == Standing::handing_over;
  if (tracked && !handing_over && !Ordering::serves(*group) && Tracking::overtaken(*group)) {
    roots_.renew_epoch(publish.group);
  }
  if (Ordering::serves(*group)) {
    const wire::Position recovered = roots_.recovered(publish.group);
    // The publisher must first resend what a failed root has acknowledged, but not passed on.
    if (publish.ack != wire::AckMode::none && is_beyond(publish.acked, recovered))
      return acknowledge(publish, errc::lost_root, way, recovered);
    // A copy that a partition has delayed may have a position on the other side. If its publisher
    // still waits, it sends it again, and names the new epoch.
    const std::uint64_t merged = roots_.record(publish.group)->merged_epoch;
    if (publish.ack != wire::AckMode::none && publish.acked && publish.acked.epoch < merged)
      return acknowledge(publish, errc::lost_root, way, {merged, 0});
    return ordering_.serve(*group, publish.group, publish);
  }
  if (handing_over && (tracked || !group->has_seen(publish.id))) {
    return core_.send(roots_.record(publish.group)->successor, publish);
  }

  const bool fresh = group->first_sight(publish.id, window_of(*group), publish.count);
  if (!fresh) core_.counters.duplicates_dropped += publish.count;
  if (fresh || tracked) {
    wire::Multicast message = multicast_of(publish);
    // Despite its name, this field holds the root's epoch. The loss number names the reign.
    message.reign = roots_.record(publish.group)->state.epoch;
    if (group->orders.durable) message.stored = publish.stored;
    losses_.number(*group, message);
    losses_.recovery()->ledgers().note(*group, message);
    if (tracked) {
      message.tracking = {time_at_root(core_, publish.within_ms), Tracking::next_round(*group)};
    }
    table_.plans->send_chunks(*group, message, publish);
    if (tracked) tracking_.begin(*group, message, {}, true, group->is_member());
    spread(message, *group, {}, fresh, fresh ? publish.holder : 0);
    flow_.charge(*group, message);
  }
  acknowledge(publish, {}, way);
}

void Dissemination::placed(const wire::Publish& publish, const wire::Position& position) {
  acknowledge(publish, {}, Way::direct, position);
}

void Dissemination::acknowledge(const wire::Publish& publish, boost::system::error_code error,
                                Way way, const wire::Position& position, Duration retry_after) {
  if (publish.ack != wire::AckMode::none) {
    wire::PublishAck ack{publish.id, static_cast<std::uint16_t>(error.value()), core_.self};
    const Group* group = table_.find(publish.group);
    ack.ordered = group && Ordering::serves(*group);
    ack.no_members = group && !group->is_member() && group->children.empty();
    ack.members_missing =
        ack.no_members && group->lost && group->lost->missing_until(core_.now()) > core_.now();
    if (const RootRecord* record = error ? roots_.record(publish.group) : nullptr) {
      ack.deleted = error == errc::no_such_group && record->state.deleted();
      // The two together tell the publisher that subscribers outside the group may have it.
      if (ack.deleted) ack.no_members = record->state.access && !core_.config.creators;
    }
    ack.epoch = position.epoch;
    ack.sequence = position.sequence;
    ack.count = publish.count;
    ack.window = publisher_window();
    ack.retry_after_ms = static_cast<std::uint32_t>(
        std::chrono::ceil<std::chrono::milliseconds>(retry_after).count());
    if (publish.ack == wire::AckMode::members && !error) {
      const auto result = tracking_.result_for(publish);
      ack.pending = !result;
      if (result) ack.reach = *result;
    }
    answer(publish.origin, ack);
  } else if (!error && way == Way::routed && publish.origin != core_.self) {
    core_.send(publish.origin, wire::RootAddress{publish.group, core_.self});
  }
}

void Dissemination::answer(PeerRef origin, const wire::PublishAck& ack) {
  if (origin == core_.self) {
    publisher_.on_publish_ack(origin, ack);
  } else {
    core_.send(origin, ack);
  }
}

void Dissemination::report(const TrackedRound& round) {
  const wire::Multicast& message = round.message();
  wire::PublishAck ack;
  ack.id = message.id;
  ack.root = core_.self;
  ack.ordered = message.epoch != 0;
  if (ack.ordered) {
    ack.epoch = message.epoch;
    ack.sequence = message.sequence;
  }
  ack.reach = round.reach;
  ack.count = message.count;
  ack.window = publisher_window();
  answer(round.publisher, ack);
}

void Dissemination::refuse_unknown(const wire::Publish& publish) {
  ++core_.counters.publishes_unknown_group;
  acknowledge(publish, errc::no_such_group, Way::routed);
}

void Dissemination::refuse_for_now(const wire::Publish& publish) {
  ++core_.counters.publishes_shed;
  acknowledge(publish, errc::unavailable, Way::routed);
}

// Of all near this node; who is no more than the next hop may be far from the root.
bool Dissemination::is_closest(PeerRef peer, const Id& group) const {
  return core_.pastry.closest(group, 1).front() == peer;
}

// Leases are not asked for here. They keep others from becoming the root too early; one
// that serves already would only make publishers pause whenever a neighbour hangs. If it
// was stopped itself, it is in doubt; if it was given up wrongly, epochs tell the two
// roots apart.
void Dissemination::on_direct_publish(PeerRef from, const wire::Publish& publish) {
  const Group* group = table_.find(publish.group);
  if (group && group->serves_as_root()) return serve(publish, Way::direct);
  ++core_.counters.publishes_forwarded;
  const PeerRef next = core_.pastry.next_hop(publish.group);
  if (next == from && next && !core_.departing && is_closest(from, publish.group)) {
    // The root itself sends it here: it departs, and its state is on the way.
    if (roots_.serve_or_hold(publish.group, publish)) serve(publish, Way::direct);
  } else {
    core_.pastry.route(publish.group, publish);
  }
}

// --- At a durable group's gateway ---

void Dissemination::pass_to_root(PeerRef from, wire::Publish publish) {
  const PeerRef root = std::exchange(publish.root, {});
  if (!root || from != publish.origin || publish.id.publisher != table_.peers().id(from)) {
    ++core_.counters.malformed;
    return;
  }
  if (core_.departing || !table_.kept.restore(publish))
    return answer(from, {publish.id, static_cast<std::uint16_t>(errc::no_storage)});
  if (!table_.find(publish.group)) {  // the multicast will not come here
    table_.kept.release(publish.group, publish.id);
    publish.holder = 0;
  }
  if (root == core_.self) return on_direct_publish(from, publish);
  core_.send(root, std::move(publish));
}

// --- At tree nodes ---

void Dissemination::on_multicast(PeerRef from, const wire::Multicast& message) {
  if (message.epoch != 0) return ordering_.on_item(from, message);
  const bool tracked = message.tracking.within_ms != 0;
  Group* group = table_.find(message.group);
  if (group) __builtin_prefetch(group->losses.get());  // with many groups, it is not in the cache
  const SenderVerdict verdict = group ? group->judge(from, core_.now()) : SenderVerdict::stray;
  if (!from && (!group || group->order)) return;
  if (from && verdict == SenderVerdict::stray) {
    ++core_.counters.strays_dropped;
    tree_.answer_stray(from, message.group);
    if (tracked) tracking_.refuse(from, message);
    return;
  }
  table_.neighbors.heard_from_parent(from, core_.now());
  if (from && from == group->parent()) ordering_.drop(*group, message.group);
  if (group->has_seen_part(message.id, message.count)) {
    for (const wire::Multicast& single : wire::split(message)) on_multicast(from, single);
    return;
  }
  // A copy may arrive by a second path after its id has left the window. Its number tells; if
  // that is unknown too, a late message from a former parent counts as a copy.
  const bool received = group->losses && group->losses->has_received(message.sequence);
  const bool awaited = group->losses && group->losses->awaits(message.sequence);
  const bool late = !awaited && group->in_tree() && from && from != group->parent() &&
                    group->seen_since_attached() >= window_of(*group);
  const bool forgotten = (received || late) && !group->has_seen(message.id);
  if (!forgotten) losses_.received(*group, message);
  const bool fresh = !forgotten && group->first_sight(message.id, window_of(*group), message.count);
  if (from) tree_.on_multicast(*group, message.group, from, fresh);
  if (!fresh) core_.counters.duplicates_dropped += message.count;
  const bool asks = tracked && !tracking_.repeated(from, message);
  if (forgotten) {
    if (asks) tracking_.passed_by(from, message);
    return;
  }
  if (asks) tracking_.begin(*group, message, from, false, group->is_member());
  // A retry that another root has numbered again goes on, or the subtree would miss that number.
  const bool renumbered = !fresh && !received && group->losses->has_received(message.sequence);
  if (fresh || asks || renumbered) spread(message, *group, from, fresh);
}

// A later round goes the same way; who was a member then has had the message.
void Dissemination::spread(const wire::Multicast& message, Group& group, PeerRef except, bool fresh,
                           std::uint64_t holder) {
  if (message.stored) {
    group.orders.durable = true;
    table_.kept.release(message.group, message.id);
  }
  for (const Child& child : group.children) {
    if (child.peer == except || !group.may_get(child)) continue;
    if (table_.plan_carries(child.peer, message)) continue;
    core_.counters.multicasts_sent += message.count;
    table_.neighbors.sent_to(child.peer, core_.now());
    if (is_holder(table_.peers()[child.peer], holder) &&
        !flow_.is_lagging(message.group, child.peer)) {
      flow_.forward(group, child.peer, without_body(message));
    } else {
      flow_.forward(group, child.peer, message);
    }
  }
  if (fresh) table_.passed(message, &group);
  if (fresh ? group.is_member()
            : message.tracking.within_ms != 0 && group.new_to_member(message.id)) {
    losses_.recovery()->receiver().offer(group, message);
  }
}

std::size_t Dissemination::window_of(const Group& group) const {
  return group.serves_as_root() ? core_.config.duplicate_window
                                : core_.config.tree_duplicate_window;
}

}  // namespace canopy::scribe
