#include "overlay/peer/memberships/route_inlet.hpp"

#include "overlay/peer/memberships/memberships.hpp"

namespace canopy::node {
namespace {

// A full queue still takes this many bytes from the windows in flight. Publishers must send the
// rest again.
constexpr std::size_t route_excess_max = std::size_t{8} << 20;

}  // namespace

RouteInlet::RouteInlet(Memberships& memberships, delivery::Parts& interest,
                       std::vector<Follower>& followers, interest::Filter filter,
                       std::function<void()> active)
    : interest_(interest),
      recipient_(interest.recipient_of(filter)),
      memberships_(memberships),
      followers_(followers) {
  if (!filter.is_route()) filter.kind = interest::FilterKind::route;
  id_ = interest_.add_filter(std::move(filter), this, [this, active = std::move(active)] {
    active_ = true;
    active();
  });
}

void RouteInlet::followers_changed() {
  orders_.clear();

  drops_ = !followers_.empty();
  for (const Follower& follower : followers_) {
    if (!follower.takes_route) continue;
    if (!follower.drops()) drops_ = false;
    orders_.emplace_back(follower.order, follower.tag);
  }
}

void RouteInlet::diverted() { diverted_at_ = memberships_.host().now(); }

bool RouteInlet::depends_on_tree() const { return !interest_.is_route_in_use(id_, diverted_at_); }

// Whether some client's ArrivalOrder is beyond its bound, or has overflowed.
bool RouteInlet::has_full_order() const {
  return std::ranges::any_of(orders_, [](const auto& tagged) {
    return tagged.first->excess() != 0 || tagged.first->has_overflowed();
  });
}

// The review in room() passes over the lagging subscribers of a client's shared queue, so their
// losses are metered here. Those from before a survey began do not count for it.
void RouteInlet::meter_losses() {
  const bool is_watched = !memberships_.flow().traffic().empty();
  if (!is_watched && !was_watched_) return;
  for (Follower& follower : followers_) {
    if (!was_watched_) follower.metered_losses = follower.subscription().lost();
    memberships_.flow().meter_losses(follower);
  }
  was_watched_ = is_watched;
}

bool RouteInlet::is_paced(const Follower& follower) const {
  return follower.lag.paced() && memberships_.host().now() >= unpaced_until_;
}

// The route has no room while publishers wait for any of its subscribers.
channel::Receiver::Room RouteInlet::room() {
  channel::Receiver::Room room{.messages = UINT32_MAX, .overshoots = true, .drops = drops_};
  meter_losses();
  if (!was_full_ && !has_full_order()) return room;
  for (Follower& follower : followers_) {
    if (!follower.takes_route || follower.reader) continue;
    if (follower.order->excess() == 0 && !follower.lag.limiting()) continue;
    const QueueSample sample = follower.subscription().sample();
    memberships_.flow().review_lag(follower, sample, memberships_.host().now());
    follower.subscription().set_paced(is_paced(follower));
    if (!follower.lag.limiting() || !is_paced(follower)) continue;
    room.messages = 0;
    if (sample.excess >= route_excess_max) room.overshoots = false;
  }
  was_full_ = room.messages == 0;
  return room;
}

void RouteInlet::add(const channel::Receiver::Share& share) {
  const auto [batch, lost, is_unpaced] =
      interest_.receive(share.publisher, share.batch, recipient_, delivery::Parts::Arrival::live);
  if (is_unpaced) unpaced_until_ = memberships_.flow().end_of_unpaced_time();
  if (lost) report({*lost, true, LossCause::not_subscribed});
  if (batch.count == 0) return;
  received_ += batch.count;

  if (!has_full_order()) {
    for (const auto& [order, tag] : orders_) order->stage(tag, batch);
    return;
  }
  for (Follower& follower : followers_) {
    detail::ArrivalOrder* const order = follower.order;
    if (!follower.takes_route) continue;
    const bool overflows = !is_paced(follower) && order->excess() != 0;
    if (overflows || order->has_overflowed()) {
      const std::uint64_t discarded = order->overflow();
      follower.subscription().drop(discarded + batch.count);
    } else {
      order->stage(follower.tag, batch);
    }
  }
}

bool RouteInlet::commit() {
  for (const auto& [order, tag] : orders_) order->commit();
  return true;
}

void RouteInlet::report(const Lost& lost) {
  for (const Follower& follower : followers_)
    if (follower.takes_route) follower.subscription().push(lost);
}

}  // namespace canopy::node
