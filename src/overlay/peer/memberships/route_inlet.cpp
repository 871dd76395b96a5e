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
  has_queues_ = false;
  drops_ = !followers_.empty();
  for (const Follower& follower : followers_) {
    if (!follower.takes_route) continue;
    if (!follower.drops()) drops_ = false;
    if (follower.order) {
      orders_.emplace_back(follower.order, follower.tag);
    } else {
      has_queues_ = true;
    }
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
  if (!has_queues_ && !was_full_ && !has_full_order()) return room;
  for (Follower& follower : followers_) {
    if (!follower.takes_route || follower.reader) continue;
    const bool has_room_in_order = follower.order && follower.order->excess() == 0;
    if (has_room_in_order && !follower.lag.limiting()) continue;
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
  if (has_queues_) {
    publisher_ = share.publisher;
    joiner_.add(batch);
  }
  if (!has_full_order()) {
    for (const auto& [order, tag] : orders_) order->stage(tag, batch);
    return;
  }
  for (Follower& follower : followers_) {
    detail::ArrivalOrder* const order = follower.order;
    if (!follower.takes_route || !order) continue;
    const bool overflows = !is_paced(follower) && order->excess() != 0;
    if (overflows || order->has_overflowed()) {
      const std::uint64_t discarded = order->overflow();
      follower.subscription().drop(discarded + batch.count);
    } else {
      order->stage(follower.tag, batch);
    }
  }
}

// An ArrivalOrder holds named batches. Malformed and restricted messages are left to add() too,
// which counts them.
bool RouteInlet::add_uniform(const wire::UniformBatch& messages) {
  if (!orders_.empty()) return false;
  const Run run = memberships_.decoder().to_run(recipient_.creator, messages);
  if (run.count == 0) return false;
  const bool is_allowed = interest_.receive(messages, recipient_.creator_hash);
  if (!is_allowed) return false;
  received_ += run.count;
  push(run);
  return true;
}

bool RouteInlet::commit() {
  for (const auto& [order, tag] : orders_) order->commit();
  if (!has_queues_ || joiner_.empty()) return true;
  const Run run = memberships_.decoder().to_run(recipient_.creator, publisher_, joiner_.take());
  if (run.count != 0) push(run);
  return true;
}

void RouteInlet::push(const Run& run) {
  for (const Follower& follower : followers_)
    if (follower.takes_route && !follower.order)
      follower.subscription().push(run.message, run.count);
}

void RouteInlet::report(const Lost& lost) {
  for (const Follower& follower : followers_)
    if (follower.takes_route) follower.subscription().push(lost);
}

}  // namespace canopy::node
