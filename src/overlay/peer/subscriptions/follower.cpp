#include "overlay/peer/subscriptions/follower.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/scribe/state/loss_meter.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::node {

namespace {

// Behind these nobody waits for a last message any more.
constexpr std::size_t held_messages_max = 256;
constexpr std::size_t held_bytes_max = std::size_t{1} << 20;

Gap to_gap(const scribe::Missed& missed, LossCause cause) {
  return {missed.epoch, missed.first, missed.last, cause};
}

}  // namespace

Gap to_gap(const scribe::Missed& missed) { return to_gap(missed, scribe::cause_of(missed)); }

void Follower::enter(Stage next) noexcept {
  CANOPY_ASSERT(next != Stage::replaying || stage_ == Stage::live);  // Only resume() starts one.
  stage_ = next;
}

// The positions of different epochs cannot be subtracted, so only the latest epoch counts.
std::uint64_t Follower::unqueued(const scribe::OrderHistory* history) const noexcept {
  if (!history || history->end() <= position_) return 0;
  const wire::Position end = history->end();
  return end.sequence - (end.epoch == position_.epoch ? position_.sequence : 0);
}

void Follower::multicast(const wire::Multicast& multicast, const Message& message,
                         const scribe::OrderHistory* history, const Translate& translate,
                         const wire::CursorMark& mark) {
  if (multicast.epoch == 0) {
    if (held_) return hold(message, multicast.count, own(mark));
    note_given(message, multicast.count);
    return subscription_->push(message, multicast.count, own(mark));
  }
  const wire::Position position{multicast.epoch, multicast.sequence};
  const wire::Position before{multicast.epoch, multicast.sequence - multicast.count};
  if (is_over(history)) tell_rest();
  if (!position_) position_ = before;
  if (held_ || position <= position_) return;
  const bool is_live = stage_ == Stage::live;
  // It has been given every message and gap, so only the start of an epoch has left the history.
  if (is_live && position_.epoch < before.epoch && !history->covers(position_)) position_ = before;
  if (position_ == before && is_live && subscription_->offer(message, multicast.count)) {
    position_ = position;
    note_given(message, multicast.count);
  } else {
    // The history lacks the handle for a reply, so a request must come from its own call.
    catch_up_to(position, history, [&](const wire::Multicast& kept, Message& into) {
      if (!message.request || kept.id != multicast.id) return translate(kept, into);
      into = message;
      return true;
    });
  }
}

void Follower::gap(const scribe::Missed& missed, const scribe::OrderHistory* history,
                   const Translate& translate) {
  if (!position_) return report(to_gap(missed));
  catch_up(history, translate);
}

void Follower::catch_up(const scribe::OrderHistory* history, const Translate& translate) {
  catch_up_to({UINT64_MAX, 0}, history, translate);
}

void Follower::catch_up_to(const wire::Position& end, const scribe::OrderHistory* history,
                           const Translate& translate) {
  if (is_over(history)) return tell_rest();
  if (!position_ || held_) return;
  if (stage_ == Stage::replaying && !history->covers(position_)) return;
  enter(Stage::behind);
  if (!history->covers(position_)) {
    if (!subscription_->has_room()) return;
    const auto missed = scribe::missed_by(wire::LostUpTo{{}, history->base()}, position_);
    miss(to_gap(*missed, LossCause::slow_subscriber));
    position_ = history->base();
  }
  while (const scribe::OrderItem* item =
             position_ < end ? history->next_after(position_) : nullptr) {
    if (!subscription_->has_room()) return;
    report_unissued(*item);
    report_abandoned(*item);
    if (const auto missed = scribe::missed_by(*item, position_)) report(to_gap(*missed));
    const auto* multicast = get_if<wire::Multicast>(item);
    const wire::Position position = scribe::position_of(*item);
    const scribe::Withheld withheld = history->withheld(position);
    if (withheld == scribe::Withheld::overtaken) {
      subscription_->push(
          Gap{position.epoch, position_.sequence + 1, position.sequence, LossCause::root_change});
    }
    if (multicast && withheld == scribe::Withheld::no && !offer(*multicast, translate)) return;
    position_ = position;
  }
  enter(Stage::live);
}

// Offers the messages after position_. A malformed one is skipped alone.
bool Follower::offer(const wire::Multicast& multicast, const Translate& translate) {
  if (multicast.in_routes && takes_route) return true;
  const wire::Multicast rest = scribe::rest_after(multicast, position_);
  if (Message message; translate(rest, message)) {
    const bool is_taken = subscription_->offer(message, rest.count);
    if (is_taken) note_given(message, rest.count);
    return is_taken;
  }
  if (rest.count == 1) return true;
  for (const wire::Multicast& single : wire::split(rest)) {
    if (!offer(single, translate)) return false;
    position_.sequence = single.sequence;
  }
  return true;
}

// --- Resuming ---

bool Follower::resume(const wire::Position& after, const scribe::OrderHistory* history,
                      const Translate& translate) {
  position_ = after;
  // If the order has ended, there is nothing to replay, and the loss is not the subscriber's fault.
  if (!is_over(history)) enter(Stage::replaying);
  catch_up(history, translate);
  return stage_ == Stage::replaying;
}

void Follower::restart(const wire::Position& after, const wire::Position& start,
                       const scribe::OrderHistory* history, const Translate& translate) {
  const Lost unknown{0, true, LossCause::not_subscribed};
  if (position_ != after) return subscription_->push(unknown);  // the group has passed it since
  subscription_->push(unknown, {start.epoch, start.sequence});
  ends_in_loss_ = true;
  position_ = start;
  catch_up(history, translate);
}

void Follower::report(const Gap& gap) {
  ends_in_loss_ = true;
  subscription_->push(gap);
}

void Follower::miss(const Gap& gap) {
  ends_in_loss_ = true;
  subscription_->miss(gap);
}

// A subscriber may resume beyond the end of an epoch that has been closed.
void Follower::report_unissued(const scribe::OrderItem& next) {
  const auto* start = get_if<wire::EpochStart>(&next);
  if (!start || !start->exact || start->previous.epoch != position_.epoch ||
      position_ <= start->previous)
    return;
  ends_in_loss_ = true;
  subscription_->push(Lost{0, true, LossCause::not_subscribed}, {start->epoch, 0});
}

// The gap without an end, with which this subscriber left a cut-off root's epoch, was a real loss.
void Follower::report_abandoned(const scribe::OrderItem& next) {
  const auto* start = get_if<wire::EpochStart>(&next);
  if (!start) return;
  const wire::Position left_at = std::exchange(left_epoch_at_, position_);
  if (start->abandoned != 0 && left_at.epoch == start->abandoned_after.epoch &&
      left_at <= start->abandoned_after)
    subscription_->push(Lost{start->abandoned, true, LossCause::root_change});
}

void Follower::replayed(const scribe::OrderItem& item, const scribe::OrderHistory* history,
                        const Translate& translate) {
  if (stage_ != Stage::replaying || !scribe::follows(item, position_)) return;
  report_unissued(item);
  report_abandoned(item);
  if (const auto missed = scribe::missed_by(item, position_)) {
    const bool expired = holds_alternative<wire::LostUpTo>(item);
    report(to_gap(*missed, expired ? LossCause::not_subscribed : LossCause::root_change));
    // The part of an open gap that lies in the last epoch has a known size.
    if (const wire::Position end = scribe::position_of(item);
        missed->last == 0 && end.sequence != 0) {
      subscription_->push(Gap{end.epoch, 1, end.sequence, LossCause::not_subscribed});
    }
  }
  const auto* multicast = get_if<wire::Multicast>(&item);
  if (multicast && !offer(*multicast, translate)) {
    enter(Stage::behind);  // the queue has overflowed, so the rest becomes a gap
  } else {
    position_ = scribe::position_of(item);
  }
  catch_up(history, translate);
}

// --- The last message ---

void Follower::note_given(const Message& run, std::uint32_t count) {
  ends_in_loss_ = false;
  if (!latest_) return;
  *latest_ = run.id;
  latest_->sequence += count - 1;
}

// Whether it has been given this message, or a later one of the same publisher.
bool Follower::has_had(const Message& message) const {
  if (!latest_ || latest_->sequence == 0) return false;
  MessageId id = message.id;
  id.sequence = latest_->sequence;
  return id == *latest_ && message.id.sequence <= latest_->sequence;
}

// A reader of a log finds there what it has missed.
bool Follower::may_lack_last() const {
  return latest_ && ends_in_loss_ && stage_ == Stage::live && !reader;
}

void Follower::await_last() {
  ends_in_loss_ = false;
  held_ = std::make_unique<Held>();
}

void Follower::lose(const Lost& loss) {
  ends_in_loss_ = true;
  if (!held_ || loss.count != 0) return subscription_->push(loss);
  held_->loss = loss;
}

void Follower::hold(Message message, std::uint32_t count, const wire::CursorMark& mark) {
  for (std::uint32_t later = count; later-- > 0;) held_->marks.push_back(mark.before(later));
  held_->bytes += message.payload.size();
  std::vector<Event> earlier;
  if (count > 1) take_from_run(message, count, count - 1, &earlier);
  for (Event& event : earlier) held_->messages.push_back(std::get<Message>(std::move(event)));
  held_->messages.push_back(std::move(message));
  const bool full = held_->messages.size() >= held_messages_max || held_->bytes >= held_bytes_max;
  if (full) release();
}

void Follower::last(const std::optional<Message>& message, const scribe::OrderHistory* history,
                    const Translate& translate) {
  if (!held_) return;
  if (!history) return release(message, !message);
  if (!position_) position_ = history->end();
  // Else it comes by itself.
  const wire::Position place =
      message ? wire::Position{message->epoch, message->position} : wire::Position{};
  if (place <= position_) release(message, !message);
  if (const auto held = std::exchange(held_, nullptr); held && held->loss)
    subscription_->push(*held->loss);
  catch_up(history, translate);
}

void Follower::no_last_known(const scribe::OrderHistory* history, const Translate& translate) {
  if (!held_) return;
  if (history && !position_) position_ = history->end();
  release();
  if (history) catch_up(history, translate);
}

void Follower::release(const std::optional<Message>& last, bool none) {
  const auto held = std::exchange(held_, nullptr);
  const bool among_them =
      last && std::ranges::find(held->messages, last->id, &Message::id) != held->messages.end();
  const bool has_lost_meanwhile = ends_in_loss_;
  if (last && !among_them && !has_had(*last)) {
    note_given(*last, 1);
    subscription_->push(*last);
  }
  if (none && held->messages.empty() && !has_had_last_) subscription_->push(NoLast{});
  has_had_last_ = true;
  if (!held->messages.empty()) note_given(held->messages.back(), 1);
  ends_in_loss_ = has_lost_meanwhile;
  for (std::size_t index = 0; index < held->messages.size(); ++index)
    subscription_->push(std::move(held->messages[index]), 1, held->marks[index]);
  if (held->loss) subscription_->push(*held->loss);
}

void Follower::leave_group() {
  if (held_) release();
  if (stage_ != Stage::live) tell_rest();
}

void Follower::detach(boost::system::error_code reason) {
  // A subscriber that reconnects continues from its position, so it has lost nothing yet.
  if (subscription_->returns && reason == errc::shutting_down) enter(Stage::live);
  leave_group();
  subscription_->detach(reason);
}

// Whether the order that it follows has ended: there is none now, or another that
// has not got as far.
bool Follower::is_over(const scribe::OrderHistory* history) const {
  return position_ && (!history || position_.epoch > history->end().epoch);
}

// What it has not been told nobody will.
void Follower::tell_rest() {
  const LossCause cause = stage_ == Stage::live     ? LossCause::root_change
                          : stage_ == Stage::behind ? LossCause::slow_subscriber
                                                    : LossCause::not_subscribed;
  miss({position_.epoch, position_.sequence + 1, 0, cause});
  position_ = {};
  enter(Stage::live);
}

}  // namespace canopy::node
