#include "overlay/peer/subscriptions/lag_detector.hpp"

namespace canopy::node {

void LagDetector::update(const QueueSample& sample, const FlowOptions& options,
                         MonoTime now) noexcept {
  // A full queue must pass on this many bytes in each period. Any progress satisfies `wait`.
  const bool waits = policy_ == FlowPolicy::wait;
  const std::size_t bytes_min = waits ? 1 : options.min_bytes;
  const auto period = waits ? options.wait_timeout : options.period;
  if (sample.overflowed) {
    lagging_ = true;
    deadline_ = never;
  } else if (lagging_) {
    // A stopped subscriber does not recover just because its group is quiet.
    if (sample.half_empty && deadline_ == never) deadline_ = now + options.recovery_time;
  } else if (!sample.full || !paced()) {
    deadline_ = never;
  } else if (deadline_ == never || sample.consumed - consumed_ >= bytes_min) {
    deadline_ = now + period;
    consumed_ = sample.consumed;
  }
  if (now < deadline_ || !may_lag_) return;
  lagging_ = !lagging_;
  deadline_ = never;
}

}  // namespace canopy::node
