// The library's uplink, for a program that does one thing at a time: requests are started, and
// run() turns the event loop until something has happened. A long-running command survives a
// restart of its daemon through retry() or reconnect(). One thread.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <boost/asio/io_context.hpp>

#include <canopy/error.hpp>

#include "canopy/failure.hpp"
#include "node/client/connection/reconnecting.hpp"
#include "node/client/connection/uplink.hpp"

namespace canopy::tools {

using client::DaemonAddress, client::DaemonService;

class Client final : private client::Uplink::Events {
 public:
  using Clock = std::chrono::steady_clock;
  using Deadline = std::optional<Clock::time_point>;
  using Stop = std::function<bool()>;

  // For a command that is often busy with other things when its daemon goes.
  struct Resumer {
    // If it returns true, the client starts to reconnect without a call of reconnect().
    std::function<bool()> on_offline;
    std::function<void()> on_online;
  };

  // Connects to the first daemon that answers, whatever its release and state. Throws Failure that
  // says how to get one. `window` is --reconnect, and 0 turns reconnecting off.
  explicit Client(std::vector<DaemonAddress> daemons, Duration window = {});

  boost::asio::io_context& io() noexcept { return io_; }
  client::Uplink& uplink() noexcept { return uplink_; }
  const DaemonAddress& address() { return uplink_.connection().address(); }
  bool hung_up() const noexcept { return outage_.has_value(); }

  // --- Requests. As in client::Connection, but they do nothing while the daemon has hung up. ---

  std::uint64_t start(control::RequestEnvelope request, client::Connection::Handler handler) {
    return outage_ ? 0 : uplink_.connection().start(std::move(request), std::move(handler));
  }
  void cancel(std::uint64_t id) { uplink_.connection().cancel(id); }
  bool notify(control::RequestEnvelope request) {
    return !outage_ && uplink_.connection().notify(std::move(request));
  }
  void set_reading(bool reading) {
    if (!outage_) uplink_.connection().set_reading(reading);
  }

  // Asks the daemon once per connection.
  const control::Version& version(Deadline deadline);
  // Throws unless the daemon has publish ids, subjects and filters. An older one would ignore them.
  void require_log_labels(std::string_view option, Deadline deadline);

  // Handles events until done() says true; false when the deadline comes first.
  // Throws Failure when the daemon hangs up, and whatever a handler throws.
  bool run(const std::function<bool()>& done, Deadline deadline);
  // Runs the event loop for client::retry_pause.
  void pause();

  // Waits for an answer of type T and merges its parts, whose bodies it appends to `body`. Throws
  // Failure if the daemon refuses.
  template <class T>
  T ask(control::RequestEnvelope request, Deadline deadline, std::string* body = nullptr);

  // From now on, run() does not throw when the daemon hangs up.
  void expect_hangup() noexcept { hangup_expected_ = true; }

  // --- Reconnecting. Not from within a handler. ---

  bool reconnects() const noexcept { return window() != Duration(); }
  Duration window() const noexcept { return window_.length(); }
  Clock::time_point window_end() const { return Clock::now() + window(); }
  void set_resumer(Resumer resumer) { resumer_ = std::move(resumer); }
  // From now on, it leaves a daemon that lacks a majority for one that has it, as in an outage.
  void prefer_majority() {
    if (reconnects()) uplink_.prefer_majority();
  }

  // Runs the event loop until a new connection is ready for `service`. The caller must then start
  // its requests again. Returns false if `cause` is no outage, if the window or `limit` expires, or
  // if `stop` returns true. A daemon that is back gets 30 s to join the ring.
  bool reconnect(const Failure& cause, DaemonService service, const Stop& stop = {},
                 Deadline limit = {});

  // Whether the failure is temporary, and the window has not expired since the last reconnection.
  bool may_retry(const Failure& failure) const { return window_.may_retry(failure, Clock::now()); }

  // Calls `attempt` again after each outage, and for groups while may_retry() allows it. Otherwise
  // rethrows its Failure, or throws one that says that the daemon did not come back.
  template <class Attempt>
  auto retry(DaemonService service, const Attempt& attempt, const Stop& stop = {},
             Deadline limit = {}) {
    while (true) {
      try {
        return attempt();
      } catch (const Failure& failure) {
        if (!recover(failure, service, stop, limit)) throw;
      }
    }
  }

 private:
  enum class Wait : std::uint8_t { reconnected, stopped, expired };

  std::optional<Failure> objection(const control::Status& status) override;
  void on_online() override;
  void on_offline(const Failure& reason) override;
  void on_round_failed(const Failure& problems, bool is_conclusive) override;
  void after_answer() override {}

  // Tries each daemon, and leaves the problem in `refusal_` if none answers.
  void open();
  bool recover(const Failure& cause, DaemonService service, const Stop& stop, Deadline limit);
  Wait await_daemon(const Failure& cause, DaemonService service, const Stop& stop, Deadline limit);
  void announce(const Failure& cause);
  std::string expiry_text() const;

  boost::asio::io_context io_;
  client::Uplink uplink_;
  client::ReconnectWindow window_;
  DaemonService service_ = DaemonService::groups;
  std::optional<Resumer> resumer_;
  std::optional<Failure> outage_;   // why the latest connection has ended, until there is another
  std::optional<Failure> refusal_;  // of all daemons, in the latest round of attempts
  std::optional<control::Version> version_;
  bool is_announced_ = false;  // the present outage
  bool hangup_expected_ = false;
};

// Encodes a content as the body of a request. Throws Failure for invalid headers.
Buffer content_body(const wire::Headers& headers, std::string_view payload);

// Throws Failure if the answer is one.
void throw_if_failure(const control::AnswerEnvelope& answer);

template <class T>
T Client::ask(control::RequestEnvelope request, Deadline deadline, std::string* body) {
  std::optional<T> whole;
  std::optional<Failure> failure;  // not thrown from within: the channel would read no more
  bool done = false;
  const std::uint64_t id =
      start(std::move(request), [&](const control::AnswerEnvelope& answer, bool more) {
        done = !more;
        if (const T* part = control::get_if<T>(answer)) {
          if (body != nullptr) *body += answer.body.view();
          if (whole)
            whole->MergeFrom(*part);
          else
            whole = *part;
        } else if (const auto* refusal = control::get_if<control::Failure>(answer)) {
          failure.emplace(refusal->text(), refusal->error(), refusal->cause());
        }
      });
  const bool in_time = run([&] { return done; }, deadline);
  uplink_.connection().forget(id);
  if (!in_time)
    throw Failure("timed out: try a longer --timeout", static_cast<unsigned>(errc::timed_out));
  if (failure) throw Failure(*failure);
  if (!whole)
    throw Failure(
        "unexpected response from the daemon: check that canopy and canopyd have the same version");
  return std::move(*whole);
}

}  // namespace canopy::tools
