// Keeps a client connected to one of its daemons. It tries them in turn, and leaves one that hangs
// up, shuts down or falls silent. It leaves one that lacks a majority only for one that has it,
// because all daemons can be in minorities together. For the node's thread.
#pragma once

#include <vector>

#include "base/backoff.hpp"
#include "io/timer_queue.hpp"
#include "node/client/answers.hpp"
#include "node/client/connection/connection.hpp"

namespace canopy::client {

class Uplink {
 public:
  class Events {
   public:
    virtual void on_online() = 0;
    // The connection has forgotten its requests.
    virtual void on_offline() = 0;
    // Every daemon has failed once more. The error is `denied` only if they all say so.
    virtual void on_round_failed(const Failure& problems) = 0;
    virtual void after_answer() = 0;

   protected:
    ~Events() = default;
  };

  // Without a `cluster`, that of the first daemon applies.
  Uplink(boost::asio::io_context& io, std::vector<DaemonAddress> daemons, std::string cluster,
         Events& events);

  void start() { attempt(); }
  void stop();

  // Whether new requests may start.
  bool is_online() const noexcept { return state_ == State::online; }
  // Returns true if the failure says that the daemon is shutting down. The next one is tried when
  // the open requests have been answered.
  bool note_shutdown(const control::Failure& failure);
  bool is_leaving() const noexcept { return state_ == State::leaving; }

  Connection& connection() noexcept { return connection_; }
  void report(control::Progress progress);
  node::TimerQueue& timers() noexcept { return timers_; }
  // Of the latest daemon.
  const control::Version& version() const noexcept { return version_; }
  const std::string& cluster() const noexcept { return cluster_; }

 private:
  enum class State : std::uint8_t { idle, connecting, online, leaving };

  // The failed attempts since each daemon was last due.
  struct Round {
    std::size_t attempts = 0;
    std::string text = {};
    unsigned code = 0;
    bool is_conclusive = true;
  };

  void attempt();
  void greet();
  void on_status(const control::Status& status);
  void attempt_failed(const Failure& problem);
  void observe();
  void probe_next();
  void on_probe_status(const control::Status& status);
  std::size_t successor(std::size_t index) const { return (index + 1) % daemons_.size(); }
  void lose(const std::string& reason) { leave_for(successor(current_), reason); }
  void leave_for(std::size_t next, const std::string& reason);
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
  std::size_t current_ = 0;
  std::size_t probed_ = 0;
  MonoTime next_probe_at_ = {};
  control::Version version_;
  Round round_;
  std::uint64_t failed_rounds_ = 0;
  std::string logged_;  // the latest problem of this outage
  store::Backoff pauses_;
};

}  // namespace canopy::client
