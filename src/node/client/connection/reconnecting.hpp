// The rules for connecting to a daemon again. No I/O, and no clock.
#pragma once

#include <algorithm>
#include <chrono>

#include <canopy/inspect.hpp>

#include "base/time.hpp"
#include "node/client/connection/failure.hpp"
#include "overlay/wire/control_messages.hpp"

namespace canopy::client {

inline constexpr std::chrono::milliseconds reconnect_interval{100};
inline constexpr std::chrono::milliseconds retry_pause{250};  // after a temporary failure

// Queues work as soon as the daemon listens. Groups also need it to be in the ring.
enum class DaemonService { groups, queues };

// Whether the daemon has gone, or is shutting down.
bool is_outage(const Failure& failure);
// Whether the daemon is running, and the same request may succeed later.
bool is_temporary(const Failure& failure);

inline NodeState state_of(const control::Greeting& daemon) {
  return static_cast<NodeState>(daemon.state());
}
bool is_ready(const control::Greeting& daemon, DaemonService service);

// For a client that waits for its daemon only for a limited time.
class ReconnectWindow {
 public:
  using Time = std::chrono::steady_clock::time_point;

  explicit ReconnectWindow(Duration length) : length_(length) {}
  Duration length() const noexcept { return length_; }

  void begin(const Failure& outage, Time now);
  // The time does not count while the client is busy with messages that it already has.
  void restart(Time now) { deadline_ = std::max(deadline_, now + length_); }
  // Whether the daemon that has answered will do. One that is joining its ring gets 30 s for that.
  bool accepts(const control::Greeting& daemon, DaemonService service, Time now);
  Time deadline() const noexcept { return deadline_; }
  bool saw_joining() const noexcept { return saw_joining_; }

  void reconnected(const control::Greeting& daemon, Time now);
  // Whether the failure is temporary, and the window has not expired since the last reconnection.
  bool may_retry(const Failure& failure, Time now) const;

 private:
  Duration length_;
  Time deadline_;
  bool flapping_ = false;
  bool saw_joining_ = false;
  // Of the previous reconnection.
  Time reconnected_at_;
  std::uint64_t incarnation_ = 0;
};

}  // namespace canopy::client
