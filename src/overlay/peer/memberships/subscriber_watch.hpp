// Looks at all subscriptions of this peer once a second. It tells each one when the peer has lost
// its majority, and when it has caught up again. It also notes how long messages wait unread.
//
// The reader of a log depends only on that log, so LogReader sends its Sync events.
// On the overlay's thread.
#pragma once

#include <functional>
#include <map>

#include "overlay/peer/common/host.hpp"
#include "overlay/peer/common/traffic_meter.hpp"
#include "overlay/peer/subscriptions/follower.hpp"
#include "overlay/scribe/scribe.hpp"

namespace canopy::node {

struct Unread {
  std::uint64_t messages = 0;
  Duration oldest_wait = {};
};

// By group and subscriber. Of subscribers with the same name, it has the one with most messages.
using FarBehind = std::map<peer::TrafficMeter::Subscriber, Unread>;

class SubscriberWatch {
 public:
  static constexpr std::size_t far_behind_max = 32;
  using Visit = std::function<void(Follower&)>;

  SubscriberWatch(scribe::Scribe& scribe, peer::Host& host) : scribe_(scribe), host_(host) {}

  // Visits every subscription of the peer. Set it once, before the first one begins.
  std::function<void(const Visit&)> for_each_follower;

  // Call it for each new subscription.
  void add(const Follower& follower);

  Unread unread_of(const Follower& follower) const;
  // As of the latest look.
  const FarBehind& far_behind() const noexcept { return far_behind_; }

 private:
  void review_by(MonoTime time);
  void review();
  void review_majority(MonoTime now);
  void review_sync(Follower& follower, MonoTime now);
  bool has_caught_up(const Follower& follower) const;
  Backlog backlog_of(const Follower& follower) const;
  void sample_backlog(Follower& follower, MonoTime now);

  scribe::Scribe& scribe_;
  peer::Host& host_;
  MonoTime review_at_ = never;
  MonoTime sample_at_ = MonoTime::min();
  // From this time on, the trees show what their members lack. It is `never` without a majority.
  MonoTime in_touch_from_ = MonoTime::min();
  FarBehind far_behind_;
};

}  // namespace canopy::node
