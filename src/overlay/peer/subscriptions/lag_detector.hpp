// Decides whether publishers wait for a subscriber, from samples of its queue.
//
// The minimum rate of its policy applies only while the queue is full. No I/O and no clock.
#pragma once

#include <cstdint>

#include <canopy/flow.hpp>

#include "base/time.hpp"

namespace canopy::node {

struct QueueSample {
  bool full = false;
  bool half_empty = true;
  bool overflowed = false;     // it has dropped or refused messages since the previous sample
  std::uint64_t consumed = 0;  // in all, by wire::flow_bytes()
  std::size_t excess = 0;      // bytes beyond its bounds
};

class LagDetector {
 public:
  // Without `may_lag`, publishers wait however slow the subscriber is.
  explicit LagDetector(FlowPolicy policy, bool may_lag = true) noexcept
      : policy_(policy), may_lag_(may_lag) {}

  void update(const QueueSample& sample, const FlowOptions& options, MonoTime now) noexcept;

  FlowPolicy policy() const noexcept { return policy_; }
  bool lagging() const noexcept { return lagging_; }
  // Whether publishers wait when the queue is full, and whether they do so now.
  bool paced() const noexcept { return policy_ != FlowPolicy::drop && !lagging_; }
  bool limiting() const noexcept { return paced() && deadline_ != never; }

 private:
  FlowPolicy policy_;
  bool may_lag_;
  bool lagging_ = false;
  MonoTime deadline_ = never;   // when `lagging_` flips
  std::uint64_t consumed_ = 0;  // when the deadline was set
};

}  // namespace canopy::node
