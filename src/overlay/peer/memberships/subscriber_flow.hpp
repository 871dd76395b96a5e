// Decides whether a group's publishers wait for its subscriptions on this node, and tells the log
// and the traffic meters about slow ones. On the overlay's thread.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "base/text/log_rate.hpp"
#include "overlay/peer/common/host.hpp"
#include "overlay/peer/common/traffic_meter.hpp"
#include "overlay/peer/memberships/joined_groups.hpp"
#include "overlay/scribe/scribe.hpp"

namespace canopy::node {

class SubscriberFlow {
 public:
  SubscriberFlow(JoinedGroups& groups, scribe::Scribe& scribe, peer::Host& host,
                 const NodeOptions& limits)
      : groups_(groups), scribe_(scribe), host_(host), limits_(limits) {}

  // Tells Scribe whether publishers must wait, and looks again soon while that may change.
  void review(const Id& id);
  // A pattern's tree has brought a message whose group waits for no subscriber.
  void stop_pacing(const Id& id) { groups_.at(id).unpaced_until = end_of_unpaced_time(); }
  MonoTime end_of_unpaced_time() const { return host_.now() + limits_.flow.recovery_time; }
  // Decides whether publishers wait for the subscriber, and logs a change.
  void review_lag(Follower& follower, const QueueSample& sample, MonoTime now);
  // Tells the traffic meter if the subscriber is slow, or has lost messages since the last call.
  // `reported` is a loss on the way, and 0 if its size is unknown.
  void meter_losses(Follower& follower, std::optional<std::uint64_t> reported = {});

  std::vector<SlowConsumer> slow_subscribers(const Id& id) const;
  // It is empty while nobody looks at the traffic.
  peer::TrafficMeters& traffic() noexcept { return traffic_; }
  std::uint64_t times_lagging() const noexcept { return times_lagging_; }

 private:
  using State = Follower::State;

  JoinedGroups& groups_;
  scribe::Scribe& scribe_;
  peer::Host& host_;
  const NodeOptions& limits_;
  std::set<Id> under_pressure_;  // These groups are reviewed when the timer fires.
  LogRate lag_log_;
  peer::TrafficMeters traffic_;
  std::uint64_t times_lagging_ = 0;
};

}  // namespace canopy::node
