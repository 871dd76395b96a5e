// The library's client, for a program that does one thing at a time: operations are started, and
// run() turns the event loop until something has happened. The library connects and reconnects.
// This class only tells the user about outages, and limits the wait to --reconnect. One thread.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include <boost/asio/io_context.hpp>

#include <canopy/error.hpp>

#include "canopy/failure.hpp"
#include "node/client/client.hpp"
#include "node/client/connection/reconnecting.hpp"
#include "node/client/posted_promise.hpp"

namespace canopy::tools {

using boost::system::error_code;
using client::DaemonAddress, client::DaemonService;

Failure to_failure(error_code error);

class Client final : private client::Uplink::Events {
 public:
  using Clock = std::chrono::steady_clock;
  using Deadline = std::optional<Clock::time_point>;
  using Stop = std::function<bool()>;

  // Connects to the first daemon that answers, whatever its state. Throws Failure that says how to
  // get one. `window` is --reconnect, and 0 turns reconnecting off.
  Client(std::vector<DaemonAddress> daemons, Duration window);
  ~Client() { library_.close({}); }

  boost::asio::io_context& io() noexcept { return io_; }
  client::Client& library() noexcept { return library_; }
  const DaemonAddress& address() { return library_.uplink().connection().address(); }
  // The latest daemon.
  const control::Greeting& daemon() { return library_.uplink().daemon(); }
  bool hung_up() const noexcept { return outage_.has_value(); }
  void throw_if_hung_up() const {
    if (outage_) throw Failure(*outage_);
  }
  // It grows with each answer, and whenever a connection begins or ends.
  std::uint64_t activity() const noexcept { return activity_; }

  // Handles events until done() says true; false when the deadline comes first. Throws Failure
  // when the daemon hangs up, and whatever a handler throws.
  bool run(const std::function<bool()>& done, Deadline deadline);
  // From now on, run() throws only if no daemon is back within --reconnect, because the library
  // continues the command's operations. A daemon that lacks a majority is left for one that has it.
  void survive_outages(std::function<void()> on_reconnected = {});
  // The command is still busy with messages that it has, so --reconnect starts over.
  void postpone_giving_up() { window_.restart(Clock::now()); }

  // These handle events whether or not the daemon has gone: those that are due, or at least one
  // if it comes within `time`.
  void poll();
  void wait_for_event(Duration time = std::chrono::milliseconds(50));
  // Handles events for client::retry_pause.
  void pause();

  // Calls `start` with a promise, and returns its error and its results. Throws Failure at the
  // deadline.
  template <class... Results>
  std::tuple<error_code, Results...> outcome_of(const auto& start, Deadline deadline);

  // Lets the library settle what the command has left behind, for a limited time. Afterwards it
  // calls nothing of the command any more.
  void finish();
  void close();

  // --- For the requests that the library has no operation for ---

  // As client::Connection::start(), but it does nothing while the daemon has hung up.
  std::uint64_t start(control::RequestEnvelope request, client::Connection::Handler handler) {
    if (outage_) return 0;
    return library_.uplink().connection().start(std::move(request), std::move(handler));
  }

  bool reconnects() const noexcept { return window() != Duration(); }
  Duration window() const noexcept { return window_.length(); }
  Clock::time_point window_end() const { return Clock::now() + window(); }

  // Calls `attempt` again after each outage. For groups, it also does so after a temporary failure
  // within --reconnect of a reconnection. Otherwise rethrows its Failure, or throws one that says
  // that the daemon did not come back. Not from within a handler.
  template <class Attempt>
  auto retry(DaemonService service, const Attempt& attempt, const Stop& stop = {},
             Deadline limit = {}) {
    service_ = service;
    while (true) {
      try {
        return attempt();
      } catch (const Failure& failure) {
        if (!recover(failure, stop, limit)) throw;
      }
    }
  }

 private:
  std::optional<Failure> objection(const control::Greeting& daemon) override;
  void on_online() override;
  void on_offline(const Failure& reason) override;
  void on_round_failed(const Failure& problems, bool is_conclusive) override;
  void after_answer() override { ++activity_; }

  bool recover(const Failure& cause, const Stop& stop, Deadline limit);
  void announce();
  void throw_if_hopeless() const;

  boost::asio::io_context io_;
  client::ReconnectWindow window_;
  DaemonService service_ = DaemonService::groups;
  // Why the latest connection has ended. It stays until the command's operations continue.
  std::optional<Failure> outage_;
  std::optional<Failure> refusal_;  // no daemon will serve this command
  std::function<void()> on_reconnected_;
  std::uint64_t activity_ = 0;
  bool survives_outages_ = false;
  bool is_announced_ = false;  // the present outage
  client::Client library_;
};

// Throws Failure if the answer is one.
void throw_if_failure(const control::AnswerEnvelope& answer);

template <class... Results>
std::tuple<error_code, Results...> Client::outcome_of(const auto& start, Deadline deadline) {
  using Outcome = std::optional<std::tuple<error_code, Results...>>;
  const auto outcome = std::make_shared<Outcome>();
  const auto promise = client::posted<Results...>(io_, [outcome](auto&&... values) {
    outcome->emplace(std::forward<decltype(values)>(values)...);
  });
  // An operation that nobody waits for any more is not sent again.
  const std::shared_ptr<void> withdrawal(nullptr, [&promise](void*) { promise->claim(); });
  start(promise);
  if (!run([&promise] { return promise->claimed(); }, deadline))
    throw Failure("timed out: try a longer --timeout", static_cast<unsigned>(errc::timed_out));
  while (!outcome->has_value()) wait_for_event();
  return std::move(**outcome);
}

}  // namespace canopy::tools
