// The part of Ordering that is done at a group's root: epochs and places.
#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "base/rare.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/members/tracking.hpp"
#include "overlay/scribe/order/ordering.hpp"
#include "overlay/scribe/recovery/recovery.hpp"
#include "overlay/scribe/tree/tree.hpp"

namespace canopy::scribe {

namespace {

constexpr Duration pass_interval = std::chrono::milliseconds(20);

// The root's own item has its place in the stream whatever room there is: rather
// than it, what is missing before it is lost.
void offer_own(OrderStream& stream, const OrderItem& item, MonoTime now,
               OrderStream::Steps& steps) {
  if (stream.offer(item, now, steps) != OrderStream::Verdict::no_room) return;
  while (stream.hole()) stream.give_up(now, steps);
  if (!follows(item, stream.position())) {
    stream.offer(wire::LostUpTo{group_of(item), before(item)}, now, steps);
  }
  stream.offer(item, now, steps);
}

}  // namespace

// --- Epochs ---

std::uint64_t Ordering::begin_epoch(Group& group, const Id& id, std::uint64_t known_epoch,
                                    const wire::Position& closed, Succession succession) {
  GroupOrder& order = ensure(group, id);
  OrderStream& stream = order.stream;
  const PeerDescriptor& self = core_.env.peers()[core_.self];
  const std::uint64_t highest =
      std::max({known_epoch, stream.position().epoch, order.highest.epoch, closed.epoch});
  const bool is_failover = succession == Succession::uncertain || succession == Succession::whole;
  // Not where another order is known of: its messages would be passed over without a word.
  const auto handed = closed && closed.epoch == highest && !is_failover
                          ? epoch_after(highest, self.id, self.incarnation)
                          : std::nullopt;
  const std::uint64_t epoch = handed ? *handed : epoch_above(highest, self.id, self.incarnation);
  OrderStream::Steps steps;
  const bool exact = handed || (closed && succession == Succession::rival_unused) ||
                     (succession == Succession::whole && closed.epoch == highest);
  const bool continues = exact || (is_failover && closed > stream.position());
  if (!continues) {
    while (stream.hole()) stream.give_up(core_.now(), steps);
  }
  order.sequencer = std::make_unique<RootSequencer>(epoch);
  order.frozen = false;
  order.scope = EpochScope::shared;
  order.diverged = false;
  order.was_replaced = std::exchange(order.abdicated, false) && is_user_group(*group.name());
  ++core_.counters.epochs_begun;
  if (!stream.started()) start(group, id, continues ? closed : wire::Position{epoch, 0});
  if (stream.position().epoch < epoch) {
    wire::EpochStart first{id, epoch, continues ? closed : stream.position(), exact};
    first.abandoned_after = std::exchange(order.abandoned_after, {});
    first.abandoned = std::exchange(order.abandoned, 0);
    offer_own(stream, first, core_.now(), steps);
  }
  advance(group, steps, {});
  review(group, id);
  for (const wire::Publish& publish : order.waiting.take_all(core_.now()))
    serve(group, id, publish);
  return epoch;
}

// The roots up to `checked_epoch` are known to have applied the access list. A child must not
// supply the messages of a later one, so publishers resend everything that such a child lacks.
Ordering::Recovery Ordering::recoverable(const Group& group, std::uint64_t checked_epoch) {
  Recovery recovery{group.position(), {}};
  if (!group.order) return recovery;
  for (const Refill& owed : group.order->refills.all()) {
    if (!group.children.contains(owed.peer)) continue;
    if (owed.cursor.epoch <= checked_epoch) {
      if (owed.cursor > recovery.end) recovery = {owed.cursor, owed.peer};
    } else if (!group.position() && (!recovery.end || owed.cursor < recovery.end)) {
      recovery.end = owed.cursor;
    }
  }
  return recovery;
}

// Somebody has got further than this root knows of: another root was, or is, at
// work. Messages of its epoch are taken before those of an older one, so this
// node's has to be larger.
void Ordering::heard_of(Group& group, const Id& id, const wire::Position& position) {
  GroupOrder& order = *group.order;
  order.highest = std::max(order.highest, position);
  if (order.sequencer && group.standing() == Standing::root) {
    if (position > order.sequencer->last()) root_.epoch_overtaken(id);
  } else if (group.parent() && position.epoch > order.stream.position().epoch) {
    core_.send(group.parent(), wire::RefillRequest{id, position, position});
  }
}

void Ordering::freeze(Group& group) {
  if (group.order) group.order->frozen = true;
}

wire::Position Ordering::last_position(const Id& id) const {
  const Group* group = table_.find(id);
  return group && serves(*group) ? group->order->sequencer->last() : wire::Position{};
}

void Ordering::resign(Group& group) {
  if (!group.order) return;
  group.order->sequencer.reset();
  group.order->latest_shared.reset();
  group.order->end_provisional();
  group.order->frozen = false;
}

void Ordering::handed_over(Group& group, const Id& id, PeerRef to) {
  resign(group);
  if (!group.order) return;
  for (const wire::Publish& publish : group.order->waiting.take_all(core_.now()))
    core_.send(to, publish);
  if (group.order->scope == EpochScope::withdrawn) return;
  // Nobody resumes in an internal group, but members may lack what a root without any has accepted.
  const bool was_alone = !group.is_member() && group.children.empty();
  if (!is_internal(*group.name()) || was_alone) pass_history(group, to);
  if (!was_alone || !is_user_group(*group.name()) || core_.departing) return;
  if (group.order->stream.history().empty()) return;
  group.keeps_history =
      core_.start_timer(stay_timers_, id, core_.now() + core_.config.history_age_max);
}

void Ordering::end_stay(const Id& id) {
  Group* group = table_.find(id);
  if (!group || !group->keeps_history) return;
  group->keeps_history = false;
  tree_.prune(id);
}

// Subscribers that are away resume at the new root. It gets the newest items first, so that its
// history has no hole if only a part arrives.
void Ordering::pass_history(const Group& group, PeerRef to) {
  const OrderHistory& history = group.order->stream.history();
  const MonoTime now = core_.now();
  const Child* child = group.children.find(to);
  if (history.empty() || (child && ChildrenTable::age(*child, now) > now - history.oldest()))
    return;
  Passing passing{to, {}, now + core_.config.history_age_max};
  for (wire::Position position = history.end(); const OrderItem* item = history.at(position);
       position = before(*item)) {
    if (history.withheld(position) != Withheld::no || !(before(*item) < position)) break;
    passing.items.push_back(to_message(*item, history.age_of(position, now)));
  }
  const Id id = group_of(*history.next_after(history.base()));
  passing_.insert_or_assign(id, std::move(passing));
  continue_passing(id);
}

void Ordering::continue_passing(const Id& id) {
  Passing& passing = passing_.at(id);
  while (!passing.items.empty() &&
         core_.pastry.backlog(passing.to) <= core_.config.held_bytes_max) {
    core_.send(passing.to, std::move(passing.items.front()));
    passing.items.pop_front();
  }
  const bool goes_on = !passing.items.empty() && core_.now() < passing.give_up_at &&
                       core_.start_timer(pass_timers_, id, core_.now() + pass_interval);
  if (goes_on) return;
  pass_timers_.cancel(id);
  passing_.erase(id);
}

// --- Places ---

bool Ordering::serves(const Group& group) { return group.order && group.order->sequencer; }

void Ordering::serve(Group& group, const Id& id, const wire::Publish& publish) {
  GroupOrder& order = *group.order;
  const wire::MessageId earlier{publish.id.publisher, publish.id.incarnation, publish.after};
  if (order.frozen) {
    if (!order.waiting.add(publish, core_.now())) ++core_.counters.publishes_shed;
  } else if (order.knows(publish.id)) {
    core_.counters.duplicates_dropped += publish.count;
    // This root refuses whoever names a position beyond the recovered order. Acknowledging with one
    // would make the publisher resend the message for ever.
    const wire::Position position = order.stream.history().find(publish.id);
    placed_(publish, is_beyond(position, root_.recovered(id)) ? wire::Position{} : position);
  } else if (publish.after != 0 && !order.knows(earlier)) {
    const MonoTime now = core_.now();
    rare<"ordering: a message overtakes one before it">();
    ++core_.counters.publishes_early;
    if (!order.waiting.add_early(publish, now,
                                 now - core_.operation_time(core_.config.request_timeout))) {
      ++core_.counters.publishes_shed;
    }
  } else {
    for (std::optional<wire::Publish> next = publish; next;
         next = order.waiting.take_after(next->id, core_.now())) {
      if (order.knows(next->id)) continue;
      order.sequencer->submit(
          *next, [this, id](const wire::Publish& placed, const wire::Position& position) {
            place(id, placed, position);
            placed_(placed, position);
          });
    }
  }
}

void Ordering::place(const Id& id, const wire::Publish& publish, const wire::Position& position) {
  Group* group = table_.find(id);
  CANOPY_ASSERT(group && group->order);
  OrderStream& stream = group->order->stream;
  wire::Multicast message = multicast_of(publish);
  message.epoch = position.epoch;
  message.sequence = position.sequence;
  if (publish.ack == wire::AckMode::members)
    message.tracking.within_ms = time_at_root(core_, publish.within_ms);
  recovery_->ledgers().note(*group, message);
  if (group->is_member() && publish.origin == core_.self)
    group->order->delivered_own_at = core_.now();
  table_.plans->send_chunks(*group, message, publish);
  OrderStream::Steps steps;
  offer_own(stream, message, core_.now(), steps);
  // The old root may have given it a place as well, which counts before this one.
  if (stream.position() < position) {
    rare<"ordering: a place is given before those before it are known">();
    group->order->placed.insert(publish.id);
  }
  advance(*group, steps, {});
  flow_.charge(*group, message);
  review(*group, id);
}

}  // namespace canopy::scribe
