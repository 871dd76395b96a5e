#include "overlay/peer/memberships/subscriber_flow.hpp"

#include <fmt/format.h>

namespace canopy::node {
namespace {

constexpr Duration flow_review_interval = std::chrono::milliseconds(50);

}  // namespace

void SubscriberFlow::review(const Id& id) {
  const auto position = groups_.find(id);
  if (position == groups_.end()) return;
  // A group can be created so that publishers wait for no subscriber, whatever its own policy.
  const MonoTime now = host_.now();
  const bool is_unpaced = now < position->second.unpaced_until;
  const bool ignored = is_unpaced || scribe_.ignores_subscribers(id);
  bool full = false;
  bool lagging = false;
  bool any_drops = false;
  bool any_waits = false;
  position->second.for_each_follower([&](Follower& follower) {
    if (follower.drops() || ignored) {
      any_drops = true;
    } else {
      any_waits = true;
    }
    if (follower.reader) return;  // The reader of a log never delays publishers.
    review_lag(follower, follower.subscription().sample(), now);
    const LagDetector& lag = follower.lag;
    const bool takes_burst = now < position->second.burst_until && !lag.lagging();
    follower.subscription().set_paced((lag.paced() && !ignored) || takes_burst);
    if (lag.limiting() || (lag.paced() && follower.is_starting())) full = true;
    if (lag.lagging()) lagging = true;
  });
  scribe_.set_subscribers_full(id, full && !is_unpaced);
  scribe_.set_subscribers_drop(id, any_drops && !any_waits);
  if (!full && !lagging) return;
  // One timer serves all groups. It is running whenever the set is not empty.
  if (under_pressure_.empty()) {
    host_.after(flow_review_interval, [this] {
      for (const Id& group : std::exchange(under_pressure_, {})) review(group);
    });
  }
  under_pressure_.insert(id);
}

void SubscriberFlow::review_lag(Follower& follower, const QueueSample& sample, MonoTime now) {
  const bool was_lagging = follower.lag.lagging();
  follower.lag.update(sample, limits_.flow, now);
  meter_losses(follower);
  if (follower.lag.lagging() == was_lagging) return;
  if (follower.lag.lagging()) ++times_lagging_;
  if (!lag_log_.allow(now)) return;
  const std::string& name = follower.subscription().name();
  const std::string& group = follower.subscription().group().name;
  if (follower.lag.lagging()) {
    host_.warn(fmt::format(
        "group '{}': subscriber '{}' is lagging. Publishers do not wait for it, so it may lose "
        "messages.",
        group, name));
  } else {
    host_.info(fmt::format("group '{}': subscriber '{}' has caught up", group, name));
  }
}

void SubscriberFlow::meter_losses(Follower& follower, std::optional<std::uint64_t> reported) {
  const State& subscription = follower.subscription();
  const std::uint64_t total = subscription.lost();
  const std::uint64_t lost = std::max(total - follower.metered_losses, reported.value_or(0));
  follower.metered_losses = total;
  const bool is_losing = lost != 0 || reported;
  const bool is_slow = is_losing || follower.lag.lagging() || follower.lag.limiting();
  if (traffic_.empty() || !is_slow) return;
  using peer::SlowState;
  const SlowState state = follower.lag.lagging() ? SlowState::lagging : SlowState::limiting;
  for (auto& [survey, meter] : traffic_)
    meter.note_slow({subscription.group().name, subscription.group().creator, subscription.name()},
                    is_losing ? SlowState::losing : state, lost);
}

// The subscribers that publishers are waiting for come before the lagging ones.
std::vector<SlowConsumer> SubscriberFlow::slow_subscribers(const Id& id) const {
  std::vector<SlowConsumer> slow;
  const auto position = groups_.find(id);
  if (position == groups_.end()) return slow;
  position->second.for_each_follower([&](const Follower& follower) {
    if (follower.lag.lagging() || follower.lag.limiting())
      slow.push_back({follower.subscription().name(), follower.lag.lagging()});
  });
  std::ranges::stable_sort(slow, {}, &SlowConsumer::lagging);
  return slow;
}

}  // namespace canopy::node
