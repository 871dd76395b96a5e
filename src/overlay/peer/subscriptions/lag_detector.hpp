// Decides whether publishers wait for a subscriber, from samples of its queue.
//
// The minimum rate of its policy applies only while the queue is full. No I/O and no clock.
#pragma once

#include <cstdint>

#include <canopy/flow.hpp>

#include "base/time.hpp"

namespace canopy::node {

// The state of a subscriber's queue at one moment.
struct QueueSample {
  bool full = false;
  bool half_empty = true;
  bool overflowed = false;     // The queue has dropped or refused messages since the last sample.
  std::uint64_t consumed = 0;  // what the subscriber has taken in all, by wire::flow_bytes()
  std::size_t excess = 0;      // bytes beyond its bounds
};

class LagDetector {
 public:
  // Without `may_lag`, publishers wait however slow the subscriber is.
  explicit LagDetector(FlowPolicy policy, bool may_lag = true) noexcept
      : policy_(policy), may_lag_(may_lag) {}

  void update(const QueueSample& sample, const FlowOptions& options, MonoTime now) noexcept;

  FlowPolicy policy() const noexcept { return policy_; }
  // Whether the subscriber has proved too slow, and has not recovered since.
  bool lagging() const noexcept { return lagging_; }
  // Whether publishers wait when the queue is full.
  bool paced() const noexcept { return policy_ != FlowPolicy::drop && !lagging_; }
  // Whether publishers are waiting now.
  bool limiting() const noexcept { return paced() && deadline_ != never; }

 private:
  FlowPolicy policy_;
  bool may_lag_;
  bool lagging_ = false;
  // `lagging_` flips at this time. A full queue must make progress before it, and a lagging
  // subscriber recovers at it unless its queue overflows again.
  MonoTime deadline_ = never;
  std::uint64_t consumed_ = 0;  // when the deadline was set
};

}  // namespace canopy::node
