#include "overlay/peer/subscriptions/route_inlet.hpp"

#include "overlay/peer/subscriptions/memberships.hpp"

namespace canopy::node {
namespace {

// What a full queue still takes from windows in flight. Beyond it, publishers must send again.
constexpr std::size_t route_excess_max = std::size_t{8} << 20;

}  // namespace

RouteInlet::RouteInlet(Memberships& memberships, delivery::Parts& interest,
                       std::vector<Follower>& followers, interest::Filter filter,
                       std::function<void()> active)
    : interest_(interest),
      creator_hash_(interest::hash_text(filter.name.creator)),
      memberships_(memberships),
      followers_(followers),
      creator_(filter.name.creator) {
  filter.route = true;
  id_ = interest_.add_filter(std::move(filter), this, [this, active = std::move(active)] {
    active_ = true;
    active();
  });
}

void RouteInlet::followers_changed() {
  readers_.clear();
  has_queues_ = false;
  drops_ = !followers_.empty();
  for (const Follower& follower : followers_) {
    if (follower.takes_route && !follower.drops()) drops_ = false;
    if (follower.takes_route && follower.order) readers_.emplace_back(follower.order, follower.tag);
    has_queues_ |= follower.takes_route && !follower.order;
  }
}

void RouteInlet::diverted() { diverted_at_ = memberships_.host().now(); }

bool RouteInlet::depends_on_tree() const { return !interest_.is_route_in_use(id_, diverted_at_); }

bool RouteInlet::is_pressed() const {
  return std::ranges::any_of(readers_, [](const auto& reader) {
    return reader.first->excess() != 0 || reader.first->has_overflowed();
  });
}

channel::Receiver::Room RouteInlet::room() {
  channel::Receiver::Room room{.messages = UINT32_MAX, .overshoots = true, .drops = drops_};
  // The review below passes over the lagging subscribers of a client's shared queue.
  if (const bool is_watched = !memberships_.traffic().empty(); is_watched || was_watched_) {
    for (Follower& follower : followers_) {
      if (!was_watched_) follower.metered_losses = follower.subscription().lost();
      memberships_.meter_losses(follower);
    }
    was_watched_ = is_watched;
  }
  if (!has_queues_ && !was_full_ && !is_pressed()) return room;
  for (Follower& follower : followers_) {
    if (!follower.takes_route ||
        (follower.order && follower.order->excess() == 0 && !follower.lag.limiting()) ||
        follower.reader)
      continue;
    const QueueSample sample = follower.subscription().sample();
    memberships_.review_lag(follower, sample, memberships_.host().now());
    follower.subscription().set_paced(follower.lag.paced());
    if (!follower.lag.limiting()) continue;
    room.messages = 0;
    room.overshoots &= sample.excess < route_excess_max;
  }
  was_full_ = room.messages == 0;
  return room;
}

void RouteInlet::add(const channel::Receiver::Share& share) {
  const wire::Batch batch = interest_.receive(share.publisher, share.batch, creator_hash_);
  if (batch.count != share.batch.count)
    report({share.batch.count - batch.count, true, LossCause::not_subscribed});
  if (batch.count == 0) return;
  received_ += batch.count;
  if (has_queues_) {
    publisher_ = share.publisher;
    joiner_.add(batch);
  }
  if (!is_pressed()) {
    for (const auto& [order, tag] : readers_) order->stage(tag, batch);
    return;
  }
  for (Follower& follower : followers_) {
    detail::ArrivalOrder* const order = follower.order;
    if (!follower.takes_route || !order) continue;
    if (order->has_overflowed() || (!follower.lag.paced() && order->excess() != 0))
      follower.subscription().drop(order->overflow() + batch.count);
    else
      order->stage(follower.tag, batch);
  }
}

bool RouteInlet::commit() {
  for (const auto& [order, tag] : readers_) order->commit();
  if (!has_queues_ || joiner_.empty()) return true;
  const auto [run, count] = memberships_.to_run(creator_, publisher_, joiner_.take());
  for (const Follower& follower : followers_) {
    if (follower.takes_route && !follower.order && count != 0)
      follower.subscription().push(run, count);
  }
  return true;
}

void RouteInlet::report(const Lost& lost) {
  for (const Follower& follower : followers_)
    if (follower.takes_route) follower.subscription().push(lost);
}

}  // namespace canopy::node
