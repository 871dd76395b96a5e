#include "node/client/connection/reconnecting.hpp"

#include <algorithm>

namespace canopy::client {
namespace {

constexpr std::chrono::seconds rejoin_time_max{30};
// A daemon that drops a new connection this soon would do so again: only its successor is accepted.
constexpr std::chrono::seconds connection_life_min{1};

}  // namespace

bool is_outage(const Failure& failure) {
  return failure.disconnected() || failure.code() == static_cast<unsigned>(errc::shutting_down);
}

bool is_temporary(const Failure& failure) {
  switch (static_cast<errc>(failure.code())) {
    case errc::not_active:
    case errc::timed_out:
    case errc::queue_full:
    case errc::unreachable:
    case errc::lost_root:
    case errc::unavailable:
    case errc::no_storage: return true;
    default: return false;
  }
}

bool is_ready(const control::Greeting& daemon, DaemonService service) {
  return state_of(daemon) == NodeState::active ||
         (state_of(daemon) == NodeState::joining && service == DaemonService::queues);
}

void ReconnectWindow::begin(const Failure& outage, Time now) {
  const bool has_new_token = outage.is(errc::denied);
  flapping_ = !has_new_token && now - reconnected_at_ < connection_life_min;
  saw_joining_ = false;
  deadline_ = now + length_;
}

bool ReconnectWindow::accepts(const control::Greeting& daemon, DaemonService service, Time now) {
  if (state_of(daemon) == NodeState::joining && !std::exchange(saw_joining_, true))
    deadline_ = std::max(deadline_, now + rejoin_time_max);
  return is_ready(daemon, service) && !(flapping_ && daemon.self().incarnation() == incarnation_);
}

void ReconnectWindow::reconnected(const control::Greeting& daemon, Time now) {
  flapping_ = false;
  reconnected_at_ = now;
  incarnation_ = daemon.self().incarnation();
}

bool ReconnectWindow::may_retry(const Failure& failure, Time now) const {
  return is_temporary(failure) && reconnected_at_ != Time() && now - reconnected_at_ < length_;
}

}  // namespace canopy::client
