#include "sim/fuzz/fuzz_streams.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "overlay/scribe/common/group_name.hpp"
#include "sim/check/stream_checker.hpp"
#include "sim/cluster/virtual_subscriber.hpp"
#include "sim/fuzz/fuzz_choices.hpp"

namespace canopy::sim {
namespace {

using namespace std::chrono_literals;

class StreamsRun : FuzzChoices {
 public:
  StreamsRun(const FuzzOptions& options, FuzzOutcome& outcome)
      : FuzzChoices(options.seed * 7 + 5), outcome_(outcome), cluster_(make_config(options)) {
    if (options.trace) cluster_.simulation().trace().write_to(*options.trace);
  }

  void run() {
    while (cluster_.size() < peers_) {
      add_peer();
      cluster_.run_for(700ms);
    }
    cluster_.run_for(2s);
    if (const auto error = cluster_.create(0, created_name, {}))
      outcome_.findings.push_back(fmt::format("cannot create a group: {}", error.message()));
    for (std::uint64_t count = 3 + random_.below(4); count > 0; --count)
      subscribers_.push_back(&cluster_.subscribe(any_node(), pick(texts), {.resumes = true}));
    cluster_.run_for(2s);
    for (NodeIndex node = 0; node < publishers_; ++node)
      for (const char* name : {joined_name, created_name}) begin_phase(node, name);
    change_visitor();
    wait(4s);
    for (std::uint64_t faults = 1 + random_.below(3); faults > 0; --faults) {
      strike();
      wait(6s + up_to(6s));
    }
    streams_until_ = cluster_.now();
    wait(failure_aftermath);
    judge();
  }

 private:
  static constexpr const char* joined_name = "s.joined";
  static constexpr const char* created_name = "s.created";
  static constexpr const char* pattern = "s.*";
  static constexpr std::array texts{joined_name, created_name, pattern};

  NodeIndex any_node() { return static_cast<NodeIndex>(random_.below(cluster_.size())); }

  SimulationConfig make_config(const FuzzOptions& options) {
    SimulationConfig config;
    config.seed = options.seed;
    config.encode = options.encode;
    config.refusals = random_.chance(0.5);
    config.disks = random_.chance(0.5);
    if (options.plans) {
      config.overlay.scribe.relay = RelayPolicy::always;
      config.overlay.scribe.plan_burst_bytes = 0;
    }
    return config;
  }

  void add_peer() { cluster_.add_peer({{random_.unit() * 50, random_.unit() * 50}}); }

  // --- Clients ---

  // A publisher is busy or quiet in turn, so a group has one publisher at times, and then several.
  void begin_phase(NodeIndex node, const std::string& name) {
    const MonoTime end = cluster_.now() + 1s + up_to(8s);
    const Duration pause_max = pick(std::array<Duration, 4>{60ms, 300ms, 2s, 20s});
    publish(node, name, pause_max, end);
  }

  void publish(NodeIndex node, const std::string& name, Duration pause_max, MonoTime phase_end) {
    if (cluster_.now() >= streams_until_) return;
    if (cluster_.now() >= phase_end) return begin_phase(node, name);
    // Counting the members takes a message through the tree.
    const Ack ack = random_.chance(0.01) ? Ack::members : Ack::root;
    const std::size_t count = 1 + random_.below(random_.chance(0.05) ? 40 : 3);
    if (cluster_.serves(node)) cluster_.send(node, std::vector(count, name), {.ack = ack});
    cluster_.after(up_to(pause_max), [=, this] { publish(node, name, pause_max, phase_end); });
  }

  // A NATS client comes and goes, and with it a route.
  void change_visitor() {
    if (visitor_ && visitor_->is_reading()) visitor_->leave();
    if (cluster_.now() >= streams_until_) return;
    const NodeIndex node = any_node();
    if (random_.chance(0.5) && cluster_.serves(node))
      visitor_ = &cluster_.subscribe(node, pick(texts), {.native = false});
    cluster_.after(1s + up_to(8s), [this] { change_visitor(); });
  }

  // Meanwhile, the subscribers that have lost their peers resume at any other.
  void wait(Duration span) {
    for (const MonoTime end = cluster_.now() + span; cluster_.now() < end;) {
      cluster_.run_for(100ms);
      for (VirtualSubscriber* subscriber : subscribers_) {
        if (!subscriber->can_resume() || !random_.chance(0.1)) continue;
        const NodeIndex node = random_.chance(0.5) ? subscriber->record().node : any_node();
        if (cluster_.serves(node)) subscriber->resume(node);
      }
    }
  }

  // --- Faults ---

  NodeIndex choose_victim() {
    const wire::GroupName tree = scribe::filter_group(PeerCluster::full_name(pattern));
    switch (random_.below(5)) {
      case 0: return cluster_.root_of(PeerCluster::id_of(joined_name));
      case 1: return cluster_.root_of(PeerCluster::id_of(created_name));
      case 2: return cluster_.root_of(scribe::group_id(tree, Id::bits));
      case 3: return pick(subscribers_)->record().node;
      default: return any_node();
    }
  }

  void note(const std::string& what) {
    story_.push_back(fmt::format("{} at {} ms", what, cluster_.now().time_since_epoch() / 1ms));
  }

  // Returns when the fault has ended.
  void strike() {
    const NodeIndex victim = choose_victim();
    if (!cluster_.serves(victim)) return;
    const Duration span = up_to(8s);
    const bool may_end = victim >= publishers_;
    switch (random_.below(may_end ? 8 : 4)) {
      case 0:
        note(fmt::format("node {} paused for {} ms", victim, span / 1ms));
        cluster_.pause(victim, span);
        return wait(span);
      case 1:
        note(fmt::format("node {} cut off for {} ms", victim, span / 1ms));
        cluster_.cut({victim}, span);
        return wait(span);
      case 2:
        note(fmt::format("lossy links for {} ms", span / 1ms));
        cluster_.degrade_links({.loss = 0.02, .duplication = 0.02}, span);
        return wait(span);
      case 3: note("a new peer"); return add_peer();
      case 4: return restart_repeatedly(victim, FaultKind::stop);
      default: return restart_repeatedly(victim, FaultKind::kill);
    }
  }

  void restart_repeatedly(NodeIndex node, FaultKind how) {
    for (std::uint64_t times = 1 + random_.below(4); times > 0 && cluster_.serves(node); --times) {
      note(fmt::format("node {} {}", node, how == FaultKind::kill ? "killed" : "stopped"));
      how == FaultKind::kill ? cluster_.kill(node) : cluster_.stop(node);
      while (!cluster_.simulation().stopped(node)) wait(100ms);
      wait(up_to(4s));
      note(fmt::format("node {} restarted", node));
      cluster_.restart(node);
      wait(500ms + up_to(4s));
    }
  }

  void judge() {
    Findings findings = check_guarantees(cluster_.history(), outcome_.guarantees);
    std::ranges::move(check_streams(cluster_.history(), outcome_.guarantees),
                      std::back_inserter(findings));
    if (!findings.empty()) {
      outcome_.findings.push_back(
          fmt::format("streams of {} publishers among {} peers; faults: [{}]", publishers_, peers_,
                      fmt::join(story_, "; ")));
    }
    std::ranges::move(findings, std::back_inserter(outcome_.findings));
    for (const SubscriberRecord& subscriber : cluster_.history().subscribers)
      outcome_.pattern_deliveries += subscriber.received.size();
    outcome_.trace_hash ^= cluster_.simulation().trace().hash();
    outcome_.events += cluster_.simulation().events();
    outcome_.virtual_time += cluster_.now().time_since_epoch();
  }

  FuzzOutcome& outcome_;
  const NodeIndex peers_ = pick(std::array<NodeIndex, 8>{2, 2, 9, 9, 9, 9, 9, 40});
  // They are the first nodes.
  const NodeIndex publishers_ = 1 + static_cast<NodeIndex>(random_.below(std::min(peers_ - 1, 4U)));
  PeerCluster cluster_;
  std::vector<VirtualSubscriber*> subscribers_;
  VirtualSubscriber* visitor_ = nullptr;
  std::vector<std::string> story_;
  MonoTime streams_until_ = never;
};

}  // namespace

void run_streams(const FuzzOptions& options, FuzzOutcome& outcome) {
  StreamsRun(options, outcome).run();
}

}  // namespace canopy::sim
