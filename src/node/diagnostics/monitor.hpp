// Keeps the facts that the assessment needs. Some are read when they are asked for. The others come
// from examinations, which connect to peers and call the storage: one runs every minute, every 10 s
// while the last one found a problem, and on demand. It also logs the rises of watched counters.
//
// The check of a peer opens a connection in each direction, and these handshakes would be most of
// an idle daemon's traffic. A routine examination therefore rarely repeats a successful check.
//
// Runs on the overlay's thread. What it is given by reference must outlive it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "io/mailbox.hpp"
#include "io/timer_queue.hpp"
#include "node/diagnostics/counter_watch.hpp"
#include "node/diagnostics/doctor.hpp"
#include "node/diagnostics/log_check.hpp"
#include "node/diagnostics/turns.hpp"
#include "overlay/pastry/pastry.hpp"

namespace canopy::durable {
class Client;
}

namespace canopy::node {

class HealthMonitor {
 public:
  using Task = std::function<void()>;
  struct Parts {
    const NodeOptions& options;
    const NodeState& state;
    const PeerTable& peers;
    pastry::Pastry& pastry;
    durable::Client& logs;
    GonePeers& gone;
    Doctor& doctor;
    TimerQueue& timers;
    std::shared_ptr<Mailbox> mailbox;
    Task after_input;
    std::function<std::vector<Counter>()> counters;  // the node's own
  };

  explicit HealthMonitor(Parts parts) : parts_(std::move(parts)) {}
  ~HealthMonitor() { cancel_timers(); }
  HealthMonitor(const HealthMonitor&) = delete;
  HealthMonitor& operator=(const HealthMonitor&) = delete;

  // The node has joined the ring.
  void start();
  // Ends the examinations, and calls those who wait for one.
  void stop();
  // Null removes it.
  void set_gateway(std::shared_ptr<GatewayProbe> gateway);
  // Something hints at a problem, so the next examination comes soon.
  void suspect();

  // Calls `ready` once the facts are as recent as `effort` demands. Returns false instead if too
  // many callers are waiting.
  bool prepare(Effort effort, Task ready);
  // Fills in the ring's, the peers', the durable groups' and the gateway's facts.
  void add_facts(NodeFacts& facts);
  // The name of a neighbour whose disk was full at its last check, or an empty string.
  std::string full_neighbor() const;
  // Takes the current values of some counters.
  void observe(const std::vector<Counter>& counters);

 private:
  static constexpr std::size_t waiting_max = 16;
  static constexpr std::size_t peers_max = 32;  // in one examination
  static constexpr Duration recent = std::chrono::seconds(10);
  static constexpr Duration idle_pause = std::chrono::minutes(1);
  static constexpr Duration healthy_peer_pause = std::chrono::minutes(15);
  static constexpr Duration gateway_time_max = std::chrono::seconds(4);

  enum class Cause : std::uint8_t {
    routine,  // nobody has asked, and nothing hints at a problem
    demand,
  };
  struct Examination {
    Cause cause = Cause::demand;
    std::vector<PeerFacts> peers;
    std::vector<LogFacts> logs;
    std::vector<Task> waiting;
    std::size_t pending = 1;
  };
  using ExaminationPtr = std::shared_ptr<Examination>;

  std::vector<PeerFacts> subjects(bool with_seeds) const;
  bool is_current(const PeerFacts& subject) const;
  bool is_outdated() const;
  void examine(Cause cause = Cause::demand);
  void check_peers(const ExaminationPtr& run, bool with_seeds);
  void check_peer(const ExaminationPtr& run, const PeerFacts& subject);
  void look_for(const PeerDescriptor& failed);
  void check_gateway(const ExaminationPtr& run);
  void step_done(const ExaminationPtr& run);
  void schedule(Duration pause, Cause cause = Cause::demand);
  void tick();
  void watch();
  void log_rises(MonoTime now);
  void cancel_timers();

  const Parts parts_;
  std::shared_ptr<GatewayProbe> gateway_;
  ExaminationPtr running_;
  std::vector<Task> waiting_;  // for an examination that has not begun
  CounterWatch counters_;
  Turns<PeerFacts> peer_turns_{peers_max};
  Turns<wire::GroupState> log_turns_{checked_logs_max};
  // The results of the last examination.
  std::vector<PeerFacts> peers_;
  std::vector<LogFacts> logs_;
  std::vector<PeerFacts> subjects_;  // the neighbours and failed peers that it knew of
  MonoTime examined_ = never;        // by other than a routine examination
  MonoTime all_checked_ = {};        // also the peers without a problem
  unsigned rounds_with_problem_ = 0;
  bool found_problem_ = false;
  std::map<std::string, std::string> seed_names_;  // by address, as they last answered
  TimerQueue::Entry timer_ = TimerQueue::none;
  TimerQueue::Entry tick_timer_ = TimerQueue::none;
  TimerQueue::Entry watch_timer_ = TimerQueue::none;
  TimerQueue::Entry gateway_timer_ = TimerQueue::none;
};

}  // namespace canopy::node
