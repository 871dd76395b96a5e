// The part of GatewayCore that stops it in an order in which its bridges lose nothing. This node's
// own publishes settle first, because no later subscription could fetch them.
#include "gateway/aws/http_server.hpp"
#include "gateway/gateway_core.hpp"
#include "io/clock.hpp"

namespace canopy::detail {
namespace {

constexpr std::chrono::seconds settling_time_max{5};
constexpr std::chrono::seconds last_store_time_max{5};

}  // namespace

bool GatewayCore::drain(std::chrono::milliseconds time_max) {
  using std::chrono::milliseconds, std::chrono::steady_clock;
  const auto start = steady_clock::now();
  const auto deadline = start + std::min<milliseconds>(time_max, std::chrono::hours(1));
  server_->drain({});
  std::unique_lock lock(drain_mutex_);
  if (!settle_publishes(deadline) && steady_clock::now() < settling_end_) return false;
  lock.unlock();
  if (!bridges()->drain(deadline)) return false;
  stop_bridges();
  const auto used = std::chrono::floor<milliseconds>(steady_clock::now() - start);
  return server_->drain(time_max - std::min(used, time_max));
}

// Refuses further publishes to the bridged groups. Returns whether the earlier ones have completed.
bool GatewayCore::settle_publishes(std::chrono::steady_clock::time_point deadline) {
  if (!publishes_settled_.valid()) {
    publishes_settled_ =
        refuse_publishes(*node_, bridges()->close(), net::mono_now() + settling_time_max);
    settling_end_ = std::chrono::steady_clock::now() + settling_time_max;
  }
  return publishes_settled_.wait_until(std::min(deadline, settling_end_)) ==
         std::future_status::ready;
}

void GatewayCore::stop_bridges() {
  const std::lock_guard lock(drain_mutex_);
  if (stopping_.exchange(true)) return;
  const bool has_settled = settle_publishes(std::chrono::steady_clock::time_point::max());
  // A publish that is still pending may be acknowledged after the bridges have gone.
  if (backlog_mark_ && !has_settled) backlog_mark_->keep_set();
  bridges()->stop(std::chrono::steady_clock::now() + last_store_time_max);
  if (backlog_mark_) backlog_mark_->finish();
}

}  // namespace canopy::detail
