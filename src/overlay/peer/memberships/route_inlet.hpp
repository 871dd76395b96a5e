// Gives what publishers send along a route to the NATS subscriptions of one group or pattern. The
// messages wait in each client's ArrivalOrder. It runs on the overlay's thread.
#pragma once

#include <boost/container/small_vector.hpp>

#include "overlay/delivery/parts.hpp"
#include "overlay/peer/subscriptions/follower.hpp"

namespace canopy::node {

class Memberships;

class RouteInlet final : private channel::Receiver::Member {
 public:
  // Enters the route in the table, and calls `active` once publishers use it. It serves those of
  // the followers that have `takes_route`. The references must outlive it.
  RouteInlet(Memberships& memberships, delivery::Parts& interest, std::vector<Follower>& followers,
             interest::Filter filter, std::function<void()> active);
  RouteInlet(const RouteInlet&) = delete;
  RouteInlet& operator=(const RouteInlet&) = delete;

  std::uint64_t id() const noexcept { return id_; }
  bool is_active() const noexcept { return active_; }
  // The tree has brought a copy of so many messages that were also sent along the route.
  void note_numbered(std::uint32_t count) noexcept { numbered_ += count; }
  // The number of the route's messages of which the tree has brought no copy.
  std::uint64_t unnumbered() const noexcept { return received_ - std::min(received_, numbered_); }
  // A message for the route has come through the tree, or is about to.
  void diverted() override;
  // Whether a loss in the tree may concern the route's subscribers.
  bool depends_on_tree() const;
  // Call it whenever a follower has been added or removed.
  void followers_changed();
  void room_changed() { interest_.room_changed(id_); }
  // Must precede its destruction, unless the peer is destroyed too.
  void withdraw() { interest_.remove_filter(id_); }

 private:
  channel::Receiver::Room room() override;
  void add(const channel::Receiver::Share& share) override;

  bool commit() override;
  void missed(std::uint64_t count, LossCause cause) override { report({count, true, cause}); }
  void report(const Lost& lost);

  void meter_losses();
  bool has_full_order() const;
  bool is_paced(const Follower& follower) const;

  // The orders and tags of the route's followers. While these have room, a delivery touches neither
  // the followers nor their queues.
  boost::container::small_vector<std::pair<detail::ArrivalOrder*, std::uint64_t>, 2> orders_;

  bool drops_ = false;  // All subscribers of the route have the policy `drop`.
  MonoTime unpaced_until_ = MonoTime::min();  // As in JoinedGroup.
  bool was_full_ = false;                     // The latest call of room() has offered none.
  bool was_watched_ = false;                  // A traffic meter existed at that call.
  std::uint64_t received_ = 0;
  delivery::Parts& interest_;
  const delivery::Recipient recipient_;

  Memberships& memberships_;
  std::vector<Follower>& followers_;

  std::uint64_t id_ = 0;
  std::uint64_t numbered_ = 0;
  MonoTime diverted_at_ = MonoTime::min();
  bool active_ = false;
};

}  // namespace canopy::node
