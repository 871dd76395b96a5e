#include "node/diagnostics/monitor.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/core.h>

#include "base/options/option_value.hpp"
#include "io/clock.hpp"
#include "io/entropy.hpp"
#include "io/log.hpp"
#include "node/diagnostics/absence_assessment.hpp"

namespace canopy::node {
namespace {

constexpr unsigned seed_check_rounds = 30;  // while a problem lasts

// Daemons that have started together must not all open their connections in the same second.
Duration spread(Duration pause) {
  return pause - pause / 4 * static_cast<Duration::rep>(system_entropy() % 1024) / 1024;
}

bool is_same_subject(const PeerFacts& one, const PeerFacts& other) {
  return one.role == other.role && one.peer.id == other.peer.id &&
         one.peer.incarnation == other.peer.incarnation;
}

bool has_address(const PeerDescriptor& peer, const Endpoint& address) {
  return std::ranges::count(peer.addresses, address) != 0;
}

bool is_connection_problem(const PeerFacts& peer) {
  if (peer.role == PeerFacts::Role::failed && is_transient(peer.peer)) return false;
  return peer.outcome != PeerFacts::Outcome::self && !peer.error.empty();
}

}  // namespace

void HealthMonitor::start() {
  peers_.clear();
  examined_ = never;
  if (timer_ == TimerQueue::none) schedule(spread(idle_pause), Cause::routine);
  tick();
  watch();
}

void HealthMonitor::stop() {
  cancel_timers();
  observe(parts_.counters());
  log_rises(net::mono_now() + CounterWatch::log_pause);  // there is no later chance
  if (const ExaminationPtr run = std::exchange(running_, nullptr))
    for (const Task& ready : run->waiting) ready();
  for (const Task& ready : std::exchange(waiting_, {})) ready();
}

void HealthMonitor::cancel_timers() {
  for (const TimerQueue::Entry& timer : {timer_, tick_timer_, watch_timer_, gateway_timer_})
    parts_.timers.cancel(timer);
}

void HealthMonitor::set_gateway(std::shared_ptr<GatewayProbe> gateway) {
  if (gateway_) observe(gateway_->counters());
  gateway_ = std::move(gateway);
  tick();
}

void HealthMonitor::tick() {
  parts_.timers.cancel(tick_timer_);
  if (!gateway_ || parts_.state != NodeState::active) return;
  tick_timer_ = parts_.timers.after(std::chrono::seconds(1), [this] { tick(); });
  gateway_->tick();
}

void HealthMonitor::watch() {
  parts_.timers.cancel(watch_timer_);
  watch_timer_ = parts_.timers.around(CounterWatch::interval, [this] {
    watch();
    observe(parts_.counters());
    if (gateway_) observe(gateway_->counters());
    // Only a check tells a split from a crash, so a new failure does not wait for the next one.
    const bool has_new_failure =
        std::ranges::any_of(parts_.gone.list(net::mono_now()), [this](const GonePeer& gone) {
          return gone.reason == GonePeer::Reason::failed && !is_transient(gone.peer) &&
                 std::ranges::none_of(subjects_, [&](const PeerFacts& subject) {
                   return subject.role == PeerFacts::Role::failed &&
                          subject.peer.id == gone.peer.id;
                 });
        });
    if (has_new_failure && !running_) examine();
  });
}

void HealthMonitor::observe(const std::vector<Counter>& counters) {
  counters_.observe(counters, net::mono_now());
  log_rises(net::mono_now());
}

void HealthMonitor::log_rises(MonoTime now) {
  for (const std::string& line : counters_.take_log_lines(now))
    log::warn("{}: {}", parts_.options.name, line);
}

void HealthMonitor::suspect() {
  if (waiting_.empty()) schedule(std::chrono::seconds(1));
}

// A joining peer is examined only on demand, because its checks would compete with its search.
void HealthMonitor::schedule(Duration pause, Cause cause) {
  parts_.timers.cancel(timer_);
  timer_ = parts_.timers.after(pause, [this, cause] {
    timer_ = TimerQueue::none;
    if (!running_ && (parts_.state == NodeState::active || !waiting_.empty())) examine(cause);
  });
}

bool HealthMonitor::prepare(Effort effort, Task ready) {
  const bool active = parts_.state == NodeState::active;
  const bool wanted = effort == Effort::fresh ? active || parts_.state == NodeState::joining
                                              : effort != Effort::none && active && is_outdated();
  if (!wanted || effort == Effort::background) {
    if (wanted && !running_) examine();
    ready();
    return true;
  }
  const bool is_renewing = running_ && running_->cause == Cause::demand;
  std::vector<Task>& queue = is_renewing && effort == Effort::recent ? running_->waiting : waiting_;
  if (queue.size() >= waiting_max) {
    if (effort == Effort::recent) ready();
    return effort == Effort::recent;
  }
  queue.push_back(std::move(ready));
  if (!running_) examine();
  return true;
}

// After a problem, the timer keeps the results recent.
bool HealthMonitor::is_outdated() const {
  if (examined_ == never || (!found_problem_ && net::mono_now() > examined_ + recent)) return true;
  return !std::ranges::equal(subjects(false), subjects_, is_same_subject);
}

std::vector<PeerFacts> HealthMonitor::subjects(bool with_seeds) const {
  std::vector<PeerFacts> all;
  std::set<std::string> addresses;
  const auto add = [&](const PeerDescriptor& peer, PeerFacts::Role role, std::string label) {
    if (peer.addresses.empty()) return;
    if (addresses.insert(format_endpoint(peer.addresses.front())).second ||
        role != PeerFacts::Role::seed)
      all.push_back({.label = std::move(label), .role = role, .peer = peer});
  };
  for (const pastry::Leaf& leaf : parts_.pastry.leaf_set().all()) {
    const PeerDescriptor& peer = parts_.peers[leaf.peer];
    add(peer, PeerFacts::Role::neighbor, fmt::format("peer '{}'", peer.name));
  }
  for (const GonePeer& gone : parts_.gone.list(net::mono_now()))
    if (gone.reason == GonePeer::Reason::failed)
      add(gone.peer, PeerFacts::Role::failed, fmt::format("former neighbour '{}'", gone.peer.name));
  if (!with_seeds) return all;
  for (const std::string& seed : parts_.options.join)
    add({.addresses = {*parse_endpoint(seed)}}, PeerFacts::Role::seed, "seed " + seed);
  return all;
}

// A result describes a peer in one role. It no longer counts once the peer has left, restarted or
// returned, so that a rolling restart leaves no findings behind.
bool HealthMonitor::is_current(const PeerFacts& subject) const {
  const std::vector<GonePeer> gone = parts_.gone.list(net::mono_now());
  const auto is_neighbor = [this](const auto& matches) {
    return std::ranges::any_of(parts_.pastry.leaf_set().all(), [&](const pastry::Leaf& leaf) {
      return matches(parts_.peers[leaf.peer]);
    });
  };
  if (subject.role == PeerFacts::Role::neighbor)
    return is_neighbor([&](const PeerDescriptor& peer) {
      return peer.id == subject.peer.id && peer.incarnation == subject.peer.incarnation;
    });
  if (subject.role == PeerFacts::Role::failed)
    return std::ranges::any_of(gone, [&](const GonePeer& one) {
      return one.reason == GonePeer::Reason::failed && one.peer.id == subject.peer.id;
    });
  // A seed may be a neighbour, or a former one, under another address.
  const Endpoint& address = subject.peer.addresses.front();
  const auto named = seed_names_.find(format_endpoint(address));
  const std::string name = named == seed_names_.end() ? "" : named->second;
  const bool has_gone = std::ranges::any_of(gone, [&](const GonePeer& one) {
    return one.peer.name == name || has_address(one.peer, address);
  });
  return !has_gone && !is_neighbor([&](const PeerDescriptor& peer) {
    return has_address(peer, address) ||
           (peer.name == name && subject.outcome == PeerFacts::Outcome::answered);
  });
}

void HealthMonitor::add_facts(NodeFacts& facts) {
  facts.state = parts_.state;
  facts.neighbors = parts_.pastry.leaf_set().all().size();
  std::set<Id> replaced;
  for (const GonePeer& gone : parts_.gone.list(net::mono_now())) {
    if (gone.reason == GonePeer::Reason::failed) facts.failed.push_back(gone.peer);
    if (gone.replaced) replaced.insert(gone.peer.id);
  }
  for (PeerFacts peer : peers_) {
    if (!is_current(peer)) continue;
    const PeerRef leaf = parts_.pastry.leaf_set().find(peer.peer.id);
    peer.is_suspected = leaf && parts_.pastry.suspected(leaf);
    peer.is_replaced = replaced.contains(peer.peer.id);
    facts.peers.push_back(std::move(peer));
  }
  facts.logs = logs_;
  if (const PeerRef peer = parts_.pastry.join_obstacle())
    facts.join_obstacle = parts_.peers[peer].name;
  facts.peers_postponed = peer_turns_.postponed();
  facts.logs_postponed = log_turns_.postponed();
  facts.settings = parts_.doctor.settings();
  if (gateway_) {
    facts.gateway = gateway_->facts();
    observe(gateway_->counters());
  }
  facts.counted = facts.gateway ? counters_.findings(net::mono_now(), facts.gateway->affected)
                                : counters_.findings(net::mono_now());
}

std::string HealthMonitor::full_neighbor() const {
  for (const PeerFacts& peer : peers_)
    if (peer.disk_full && peer.role == PeerFacts::Role::neighbor) return peer.peer.name;
  return {};
}

void HealthMonitor::examine(Cause cause) {
  const auto run = running_ = std::make_shared<Examination>(cause);
  run->waiting = std::exchange(waiting_, {});
  subjects_ = subjects(false);
  // In a large ring, routine checks from every peer would swamp the few seeds.
  // So would those after a failure that many peers have seen, unless it concerns a seed.
  const bool suspects_seed = std::ranges::any_of(peers_, [](const PeerFacts& peer) {
    return peer.role == PeerFacts::Role::seed && is_connection_problem(peer);
  });
  const bool with_seeds = !run->waiting.empty() || !parts_.pastry.leaf_set().full() ||
                          suspects_seed ||
                          (found_problem_ && ++rounds_with_problem_ % seed_check_rounds == 1);
  check_peers(run, with_seeds);
  if (parts_.state == NodeState::active) {
    ++run->pending;
    check_logs(parts_.logs, log_turns_, logs_, [this, run](std::vector<LogFacts> logs) {
      run->logs = std::move(logs);
      step_done(run);
    });
    check_gateway(run);
  }
  step_done(run);
  parts_.after_input();
}

// Peers whose turn has not come keep their earlier results.
void HealthMonitor::check_peers(const ExaminationPtr& run, bool with_seeds) {
  // The neighbours of a failed peer are many in a large ring, and need not all check each other.
  const bool follows_failure =
      found_problem_ && run->waiting.empty() && parts_.pastry.leaf_set().full();
  const Duration age = net::mono_now() - all_checked_;
  const bool only_problems = (follows_failure && age < idle_pause) ||
                             (run->cause == Cause::routine && age < spread(healthy_peer_pause));
  if (!only_problems) all_checked_ = net::mono_now();
  std::map<std::string, const PeerFacts*> kept;
  for (const PeerFacts& subject : subjects(with_seeds)) {
    if (!is_current(subject)) continue;
    const auto earlier = std::ranges::find(peers_, subject.label, &PeerFacts::label);
    const bool is_known = earlier != peers_.end() && is_same_subject(*earlier, subject);
    if (is_known) kept[subject.label] = &*earlier;
    if (is_known && only_problems && !is_connection_problem(*earlier)) continue;
    peer_turns_.offer(Id::hash_of(subject.label), subject,
                      !is_known && subject.role == PeerFacts::Role::failed);
  }
  for (const PeerFacts& subject : peer_turns_.take()) {
    kept.erase(subject.label);
    check_peer(run, subject);
  }
  for (const auto& [label, earlier] : kept) run->peers.push_back(*earlier);
}

void HealthMonitor::check_peer(const ExaminationPtr& run, const PeerFacts& subject) {
  ++run->pending;
  parts_.doctor.check(subject.peer, wire::Check::both_ways,
                      [this, run, subject](PeerFacts facts, const std::string& name) {
                        facts.label = subject.label;
                        facts.role = subject.role;
                        facts.peer = subject.peer;
                        if (facts.role == PeerFacts::Role::failed)
                          parts_.gone.set_ended(facts.peer.id, has_ended(facts));
                        if (facts.outcome == PeerFacts::Outcome::answered) {
                          if (facts.role == PeerFacts::Role::failed) look_for(facts.peer);
                          if (facts.role == PeerFacts::Role::seed)
                            seed_names_[format_endpoint(facts.peer.addresses.front())] = name;
                        }
                        if (facts.outcome != PeerFacts::Outcome::busy && is_current(facts))
                          run->peers.push_back(std::move(facts));
                        step_done(run);
                      });
}

// In a large ring, a peer can return without becoming a neighbour again.
void HealthMonitor::look_for(const PeerDescriptor& failed) {
  if (parts_.state != NodeState::active) return;
  parts_.pastry.trace(failed.id,
                      std::chrono::seconds(3) + parts_.pastry.round_trips().for_operation(),
                      [this, failed](const boost::system::result<wire::Peers>& hops) {
                        if (hops && !hops->empty() && parts_.peers.id(hops->back()) == failed.id)
                          parts_.gone.returned(failed);
                      });
  parts_.after_input();
}

void HealthMonitor::check_gateway(const ExaminationPtr& run) {
  if (!gateway_) return;
  ++run->pending;
  const auto finish = [this, run, finished = std::make_shared<bool>()] {
    if (std::exchange(*finished, true)) return;
    parts_.timers.cancel(gateway_timer_);
    step_done(run);
  };
  gateway_timer_ = parts_.timers.after(gateway_time_max, finish);
  gateway_->examine([mailbox = parts_.mailbox, finish] { mailbox->post_always(finish); });
}

void HealthMonitor::step_done(const ExaminationPtr& run) {
  if (--run->pending != 0 || run != running_) return;
  running_ = nullptr;
  peers_ = std::move(run->peers);
  std::ranges::sort(peers_, {}, &PeerFacts::label);
  logs_ = std::move(run->logs);
  if (run->cause == Cause::demand) examined_ = net::mono_now();
  const GatewayFacts gateway = gateway_ ? gateway_->facts() : GatewayFacts();
  found_problem_ = std::ranges::any_of(peers_, is_connection_problem) || !logs_.empty() ||
                   !gateway.bridges.empty() || !gateway.subscriptions.empty() ||
                   !gateway.dead_letter_queues.empty();
  if (!found_problem_) rounds_with_problem_ = 0;
  if (found_problem_) {
    schedule(recent);
  } else {
    schedule(spread(idle_pause), Cause::routine);
  }
  for (const Task& ready : std::exchange(run->waiting, {})) ready();
  if (!waiting_.empty()) schedule(Duration::zero());
}

}  // namespace canopy::node
