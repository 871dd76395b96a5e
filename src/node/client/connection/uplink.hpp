// Keeps a client connected to one of its daemons. It tries them in turn, and
// leaves one that hangs up, shuts down or falls silent. For the thread of its io_context.
#pragma once

#include <vector>

#include "base/backoff.hpp"
#include "io/timer_queue.hpp"
#include "node/client/connection/connection.hpp"

namespace canopy::client {

class Uplink {
 public:
  class Events {
   public:
    // Why this daemon will not do. If there is no reason, on_online() follows.
    virtual std::optional<Failure> objection(const control::Greeting& daemon) = 0;
    virtual void on_online() = 0;
    // The connection has forgotten its requests. The next attempt follows, unless this stops it.
    virtual void on_offline(const Failure& reason) = 0;
    // Every daemon has failed once more. The error is `denied` only if they all say so. The round
    // is not conclusive if a daemon was not ready yet, or had too little time.
    virtual void on_round_failed(const Failure& problems, bool is_conclusive) = 0;
    virtual void after_answer() = 0;

   protected:
    ~Events() = default;
  };

  // Without a `cluster`, that of the first daemon applies. The pauses between
  // rounds of attempts grow up to `pause_max`.
  Uplink(boost::asio::io_context& io, std::unique_ptr<node::Timer> timer,
         std::vector<DaemonAddress> daemons, std::string cluster,
         std::chrono::milliseconds pause_max, Events& events);

  void start();
  void stop();
  // Ends the connection, and turns to the next daemon.
  void leave(const Failure& reason) { leave_for(successor(current_), reason); }
  // From now on, it leaves a daemon that lacks a majority. It does so only for one that has it,
  // because all daemons can be in minorities together. The reason's code is then `unreachable`.
  void prefer_majority();

  // Whether new requests may start.
  bool is_online() const noexcept { return state_ == State::online; }
  // Returns true if the failure says that the daemon is shutting down. The next one is tried when
  // the open requests have been answered.
  bool note_shutdown(const control::Failure& failure);
  bool is_leaving() const noexcept { return state_ == State::leaving; }

  Connection& connection() noexcept { return connection_; }
  void report(control::Progress progress);
  node::TimerQueue& timers() noexcept { return timers_; }
  MonoTime now() const { return timers_.now(); }
  WallTime wall_now() const { return timers_.wall_now(); }
  const std::vector<DaemonAddress>& daemons() const noexcept { return daemons_; }
  // Of the latest daemon.
  const control::Greeting& daemon() const noexcept { return daemon_; }
  // How often it has gone online.
  std::uint64_t connections() const noexcept { return connections_; }
  const std::string& cluster() const noexcept { return cluster_; }

 private:
  enum class State : std::uint8_t { idle, connecting, online, leaving };

  // The failed attempts since each daemon was last due.
  struct Round {
    std::size_t attempts = 0;
    std::string text = {};
    unsigned code = 0;
    bool is_conclusive = true;
    bool is_usage = false;
  };

  void attempt();
  void greet();
  std::optional<Failure> mismatch(const control::Answer& answer) const;
  void on_greeting(const control::Answer& answer);
  void go_online();
  void attempt_failed(const Failure& problem);
  void observe();
  void probe_next();
  void on_probe_greeting(const control::Answer& answer);
  std::size_t successor(std::size_t index) const { return (index + 1) % daemons_.size(); }
  Failure about_daemon(std::string_view text, errc code) const;
  void leave_for(std::size_t next, const Failure& reason);
  void move_to(std::size_t next, Duration pause);
  void after(Duration time, std::function<void()> call);

  std::vector<DaemonAddress> daemons_;
  std::string cluster_;
  Events& events_;
  node::TimerQueue timers_;
  Connection connection_;
  Connection probe_;  // asks another daemon whether it has a majority
  node::TimerQueue::Entry timer_ = node::TimerQueue::none;
  State state_ = State::idle;
  bool prefers_majority_ = false;
  std::size_t current_ = 0;
  std::size_t probed_ = 0;
  MonoTime next_probe_at_ = {};
  control::Greeting daemon_;
  std::uint64_t connections_ = 0;
  Round round_;
  std::uint64_t failed_rounds_ = 0;
  store::Backoff pauses_;
};

}  // namespace canopy::client
