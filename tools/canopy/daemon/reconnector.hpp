// Lets a long-running command survive a restart of its daemon (--reconnect). One thread.
#pragma once

#include <chrono>
#include <functional>
#include <optional>

#include "canopy/daemon/client.hpp"
#include "node/client/connection/reconnecting.hpp"

namespace canopy::tools {

using client::DaemonService;

class Reconnector {
 public:
  using Clock = std::chrono::steady_clock;
  using Stop = std::function<bool()>;
  static constexpr std::chrono::milliseconds retry_pause = client::retry_pause;

  // A window of 0 turns reconnecting off.
  explicit Reconnector(Client& client, Duration window = {}) : client_(client), window_(window) {}

  bool enabled() const noexcept { return window() != Duration(); }
  Duration window() const noexcept { return window_.length(); }
  Clock::time_point window_end() const { return Clock::now() + window(); }

  // Runs the client's event loop until a new connection is ready for `service`. The caller must
  // then start its requests again. Returns false if `cause` is no outage, if the window or `limit`
  // expires, or if `stop` returns true. A daemon that is back gets 30 s to join the ring.
  bool reconnect(const Failure& cause, DaemonService service, const Stop& stop = {},
                 Client::Deadline limit = {});
  // For a command that has other things to do after the daemon has hung up: makes one attempt, if
  // that is due. The window does not run meanwhile. Returns true if the daemon is ready for groups.
  bool try_reconnect(const Stop& stop);

  // Whether the failure is temporary, and the window has not expired since the last reconnection.
  bool may_retry(const Failure& failure) const { return window_.may_retry(failure, Clock::now()); }
  // Runs the client's event loop for `retry_pause`.
  void pause() { wait_until(Clock::now() + retry_pause); }

  // Calls `attempt` again after each outage, and for groups while may_retry() allows it. Otherwise
  // rethrows its Failure, or throws one that says that the daemon did not come back.
  template <class Attempt>
  auto retry(DaemonService service, const Attempt& attempt, const Stop& stop = {},
             Client::Deadline limit = {}) {
    while (true) {
      try {
        return attempt();
      } catch (const Failure& failure) {
        if (!recover(failure, service, stop, limit)) throw;
      }
    }
  }

 private:
  bool recover(const Failure& cause, DaemonService service, const Stop& stop,
               Client::Deadline limit);
  // Like reconnect(), but leaves it to the caller to report that the window has expired.
  bool await_daemon(const Failure& cause, DaemonService service, const Stop& stop,
                    Client::Deadline limit, std::string& expiry);
  void announce(const Failure& cause);
  void note_reconnected(const control::Status& status);
  control::Status probe(const Stop& stop, Clock::time_point until);
  void wait_until(Clock::time_point until);

  Client& client_;
  client::ReconnectWindow window_;
  bool announced_ = false;  // the present outage
  Clock::time_point next_try_;
};

}  // namespace canopy::tools
