#include "overlay/peer/memberships/subscriber_watch.hpp"

#include <canopy/pattern.hpp>

#include "overlay/peer/common/values.hpp"
#include "overlay/peer/subscriptions/log_reader.hpp"

namespace canopy::node {
namespace {

using Currency = Follower::Currency;

constexpr Duration sample_interval = std::chrono::seconds(1);
constexpr Duration catch_up_review_interval = std::chrono::milliseconds(100);
// After a partition, the rings merge first, and then the trees.
constexpr int tree_merge_heartbeats = 3;

Id tree_of(const detail::SubscriptionState& subscription) {
  const wire::GroupName name{subscription.group().name, subscription.group().creator};
  const bool is_pattern = subscription.options().pattern && looks_like_pattern(name.name);
  return scribe::group_id(is_pattern ? scribe::filter_group(name) : name, Id::bits);
}

}  // namespace

void SubscriberWatch::add(const Follower& follower) {
  const bool is_owed = follower.subscription().wants_caught_up;
  review_by(host_.now() + (is_owed ? catch_up_review_interval : sample_interval));
}

// Timers are never cancelled, so one that has been superseded does nothing.
void SubscriberWatch::review_by(MonoTime time) {
  if (time >= review_at_) return;
  review_at_ = time;
  host_.after(time - host_.now(), [this] {
    if (review_at_ <= host_.now()) review();
  });
}

void SubscriberWatch::review() {
  const MonoTime now = host_.now();
  // A process that has been paused knows as little as one that has been cut off.
  if (now > review_at_ + scribe_.config().heartbeat_interval) in_touch_from_ = never;
  review_at_ = never;
  review_majority(now);
  const bool takes_samples = now >= sample_at_;
  if (takes_samples) {
    sample_at_ = now + sample_interval;
    far_behind_.clear();
  }
  MonoTime next = never;
  for_each_follower([&](Follower& follower) {
    review_sync(follower, now);
    if (takes_samples) sample_backlog(follower, now);
    const bool is_catching_up = follower.currency == Currency::catching_up;
    next = std::min(next, is_catching_up ? now + catch_up_review_interval : sample_at_);
  });
  if (next == never) far_behind_.clear();
  review_by(next);
}

// --- Sync events ---

void SubscriberWatch::review_majority(MonoTime now) {
  if (host_.ring_standing().rights_may_be_stale()) {
    in_touch_from_ = never;
  } else if (in_touch_from_ == never) {
    in_touch_from_ = now + tree_merge_heartbeats * scribe_.config().heartbeat_interval;
  }
}

void SubscriberWatch::review_sync(Follower& follower, MonoTime now) {
  if (follower.order) return;  // The protocol of NATS has no such event.
  std::atomic<bool>& wants_caught_up = follower.subscription().wants_caught_up;
  if (follower.reader) {
    // The group has become durable, so the reader takes over what the subscriber is owed.
    if (std::exchange(follower.currency, Currency::current) != Currency::current)
      wants_caught_up = true;
    return;
  }
  if (wants_caught_up && wants_caught_up.exchange(false)) follower.currency = Currency::catching_up;
  if (in_touch_from_ == never) {
    if (follower.currency == Currency::cut_off) return;
    follower.currency = Currency::cut_off;
    follower.subscription().push(Sync{SyncState::no_majority});
  } else if (follower.currency != Currency::current) {
    if (now < in_touch_from_ || !has_caught_up(follower)) return;
    follower.currency = Currency::current;
    follower.subscription().push(Sync{SyncState::caught_up});
  }
}

// Waiting for room also bounds the number of Sync events in the queue.
bool SubscriberWatch::has_caught_up(const Follower& follower) const {
  if (follower.is_catching_up() || follower.is_behind() || follower.awaits_last()) return false;
  const Id tree = tree_of(follower.subscription());
  const auto place = scribe_.view(tree);
  if (place && place->member && (!place->attached || scribe_.has_unreported_loss(tree)))
    return false;
  return follower.subscription().has_room_for_replay();
}

// --- Backlogs ---

Backlog SubscriberWatch::backlog_of(const Follower& follower) const {
  Backlog backlog = follower.subscription().backlog();
  std::uint64_t unqueued = 0;
  if (follower.reader) {
    unqueued = follower.reader->unqueued();
  } else if (follower.is_behind()) {
    unqueued = follower.unqueued(scribe_.history(tree_of(follower.subscription())));
  }
  backlog += {unqueued, unqueued};
  if (follower.order) backlog += follower.order->backlog();
  return backlog;
}

void SubscriberWatch::sample_backlog(Follower& follower, MonoTime now) {
  const Backlog backlog = backlog_of(follower);
  follower.backlog_age.sample(backlog, now);
  const Duration wait = follower.backlog_age.oldest_wait(backlog, now);
  if (!is_far_behind(backlog.unread, wait) || far_behind_.size() == far_behind_max) return;
  const detail::SubscriptionState& subscription = follower.subscription();
  Unread& worst =
      far_behind_[{subscription.group().name, subscription.group().creator, subscription.name()}];
  if (backlog.unread > worst.messages) worst = {backlog.unread, wait};
}

Unread SubscriberWatch::unread_of(const Follower& follower) const {
  const Backlog backlog = backlog_of(follower);
  return {backlog.unread, follower.backlog_age.oldest_wait(backlog, host_.now())};
}

}  // namespace canopy::node
