// The part of GatewayCore that stops it in an order in which its bridges lose nothing.
#include "gateway/aws/http_server.hpp"
#include "gateway/gateway_core.hpp"

namespace canopy::detail {
namespace {

constexpr std::chrono::seconds settling_time_max{2};
constexpr std::chrono::seconds storing_time_max{1};
constexpr std::chrono::seconds handing_over_time_max{10};
constexpr std::chrono::seconds last_store_time_max{5};
constexpr std::chrono::milliseconds drain_poll_interval{5};

bool has_settled(const std::future<void>& publishes) {
  return publishes.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

}  // namespace

bool GatewayCore::drain(std::chrono::milliseconds time_max) {
  using std::chrono::milliseconds, std::chrono::steady_clock;
  const auto start = steady_clock::now();
  const auto deadline = start + std::min<milliseconds>(time_max, std::chrono::hours(1));
  server_->drain({});
  while (!advance_drain()) {
    if (steady_clock::now() >= deadline) return false;
    // Nothing signals that a successor has gone, or that the server is idle.
    const auto review_at = steady_clock::now() + drain_poll_interval;
    std::unique_lock lock(drain_mutex_);
    if (drain_step_ == DrainStep::settling) {
      publishes_settled_.wait_until(review_at);
    } else {
      lock.unlock();
      bridges()->wait_for_progress(review_at);
    }
  }
  if (!bridges()->drain(deadline)) return false;
  stop_bridges();
  const auto used = std::chrono::floor<milliseconds>(steady_clock::now() - start);
  return server_->drain(time_max - std::min(used, time_max));
}

void GatewayCore::begin_drain_step(DrainStep step, std::chrono::seconds time_max) {
  if (step == DrainStep::settling)
    publishes_settled_ = refuse_publishes(*node_, bridges()->close());
  drain_step_ = step;
  drain_step_end_ = std::chrono::steady_clock::now() + time_max;
}

// Returns whether the remaining bridges may end.
bool GatewayCore::advance_drain() {
  using enum DrainStep;
  const std::lock_guard lock(drain_mutex_);
  const auto is_overdue = [this] { return std::chrono::steady_clock::now() >= drain_step_end_; };
  if (drain_step_ == serving) begin_drain_step(settling, settling_time_max);
  if (drain_step_ == settling) {
    if (!has_settled(publishes_settled_) && !is_overdue()) return false;
    begin_drain_step(storing, storing_time_max);
  }
  const BridgeWork work = bridges()->work();
  if (work.movable == 0 || !queues_->has_successor() || (is_handing_over() && is_overdue()))
    drain_step_ = ending;
  if (drain_step_ == storing && (is_overdue() || (work.backlog == 0 && server_->drain({})))) {
    topics_->stop();  // a delivery that the move interrupts would be repeated
    queues_->resign();
    begin_drain_step(handing_over, handing_over_time_max);
  }
  return drain_step_ == ending;
}

void GatewayCore::stop_bridges() {
  const std::lock_guard lock(drain_mutex_);
  if (stopping_.exchange(true)) return;
  if (drain_step_ == DrainStep::serving) begin_drain_step(DrainStep::settling, settling_time_max);
  if (drain_step_ == DrainStep::settling) publishes_settled_.wait_until(drain_step_end_);
  // A publish that is still pending may be acknowledged after the bridges have gone.
  if (backlog_mark_ && !has_settled(publishes_settled_)) backlog_mark_->keep_set();
  bridges()->stop(std::chrono::steady_clock::now() + last_store_time_max);
  if (backlog_mark_) backlog_mark_->finish();
}

}  // namespace canopy::detail
