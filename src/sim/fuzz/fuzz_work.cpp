#include "sim/fuzz/fuzz_work.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "sim/cluster/peer_cluster.hpp"
#include "sim/cluster/virtual_subscriber.hpp"

namespace canopy::sim {

namespace {

using namespace std::chrono_literals;

class SharedWorkRun {
 public:
  SharedWorkRun(const FuzzOptions& options, FuzzOutcome& outcome)
      : outcome_(outcome),
        random_(options.seed ^ 0x776f726b),
        fault_(static_cast<Fault>(options.seed % fault_names.size())),
        cluster_(make_config(options)) {
    const double extent = random_.chance(0.5) ? 20 : 200;
    for (std::uint64_t nodes = 4 + random_.below(12); nodes > 0; --nodes) {
      cluster_.add_peer({{random_.unit() * extent, random_.unit() * extent}});
      cluster_.run_for(500ms);
    }
  }

  void run() {
    cluster_.run_for(5s);
    for (std::uint64_t i = random_.below(5); i < 5; ++i) add_worker();
    for (std::uint64_t i = random_.below(4); i < 4; ++i) senders_.push_back(any_node());
    cluster_.run_for(3s);
    send_for(1s);
    strike();
    send_for(fault_time);
    for (const MonoTime end = cluster_.now() + patience + 1s; open() != 0 && cluster_.now() < end;)
      cluster_.run_for(100ms);
    cluster_.run_for(5s);
    judge();
  }

 private:
  enum class Fault { none, rate_limit, turnover, delays, losses, crash, hang, departure };
  static constexpr std::array fault_names{
      "no failure",    "a rate limit",   "workers that come and go", "delayed messages",
      "lost messages", "a crashed peer", "a stopped peer",           "a peer that leaves"};
  static constexpr Duration step = 10ms;
  static constexpr Duration fault_time = 3s;
  static constexpr std::chrono::milliseconds patience = 90s;
  static constexpr Duration idle_max = 1500ms;
  static constexpr std::ptrdiff_t open_max = 150;

  SimulationConfig make_config(const FuzzOptions& options) {
    SimulationConfig config;
    config.seed = options.seed;
    config.encode = options.encode;
    config.refusals = random_.chance(0.5);
    config.overlay.pastry.b = 1;
    config.overlay.pastry.leaf_set_size = 8;
    if (fault_ == Fault::rate_limit) config.overlay.scribe.publish_messages_max = 40;
    return config;
  }

  bool is_calm() const { return fault_ <= Fault::turnover; }
  NodeIndex any_node() { return static_cast<NodeIndex>(random_.below(cluster_.size())); }
  const std::vector<SentRecord>& sent() const { return cluster_.history().sent; }
  std::ptrdiff_t open() const { return std::ranges::count(sent(), 0U, &SentRecord::completions); }

  void find(const std::string& finding) {
    if (outcome_.findings.size() >= 10) return;
    outcome_.findings.push_back(fmt::format(
        "shared work with {}: {}", fault_names.at(static_cast<std::size_t>(fault_)), finding));
  }

  void add_worker() {
    const NodeIndex node = any_node();
    const std::size_t capacity = random_.chance(0.5) ? 1 : 1 + random_.below(40);
    if (workers_.contains(node)) return;
    workers_[node] = &cluster_.subscribe(node, "jobs",
                                         {.queue_messages_max = capacity,
                                          .flow = FlowPolicy::wait,
                                          .requests = capacity,
                                          .batch = 1 + capacity / 4,
                                          .pause = step + Duration(random_.below(50'000))});
  }

  // One worker always stays.
  void replace_worker() {
    const auto worker = workers_.find(any_node());
    if (worker == workers_.end()) return add_worker();
    const auto is_joined = [](const auto& entry) { return entry.second->is_reading(); };
    if (std::ranges::count_if(workers_, is_joined) > 1 && is_joined(*worker))
      worker->second->drain();
  }

  void strike() {
    const NodeIndex victim = random_.chance(0.7) ? workers_.begin()->first : any_node();
    if (fault_ == Fault::delays) cluster_.degrade_links({.tail = 0.02}, fault_time);
    if (fault_ == Fault::losses) cluster_.degrade_links({.loss = 0.03}, fault_time);
    if (fault_ == Fault::crash) cluster_.kill(victim);
    if (fault_ == Fault::hang) cluster_.pause(victim, fault_time);
    if (fault_ == Fault::departure) cluster_.stop(victim);
  }

  void send_for(Duration span) {
    for (const MonoTime end = cluster_.now() + span; cluster_.now() < end; cluster_.run_for(step)) {
      if (fault_ == Fault::turnover && random_.chance(0.02)) replace_worker();
      for (const NodeIndex sender : senders_)
        if (cluster_.serves(sender) && random_.chance(0.05) && open() < open_max)
          send_burst(sender);
    }
  }

  void send_burst(NodeIndex sender) {
    const std::vector<std::string> names(1 + random_.below(30), "jobs");
    if (random_.chance(0.5)) {
      return cluster_.send(
          sender, names,
          {.kind = SendKind::to_one, .waits = random_.chance(0.8), .within = patience});
    }
    for (const std::string& name : names) {
      cluster_.send(
          sender, {name},
          {.kind = SendKind::request, .within = patience, .cancels = random_.chance(0.03)});
    }
  }

  void judge() {
    for (const std::string& finding : check_guarantees(cluster_.history(), outcome_.guarantees))
      find(finding);
    std::vector<std::multiset<NodeIndex>> takers(sent().size());
    for (const SubscriberRecord& worker : cluster_.history().subscribers) {
      for (const ReceivedRecord& job : worker.received) {
        if (takers[job.number].contains(worker.node) && fault_ != Fault::departure)
          find(fmt::format("node {} took job {} twice", worker.node, job.number));
        takers[job.number].insert(worker.node);
      }
      for (const std::size_t number : worker.died_with) takers[number].insert(worker.node);
      if (is_calm() && fault_ != Fault::rate_limit) judge_idleness(worker);
      if (fault_ == Fault::none && workers_.size() == 1) judge_order(worker);
    }
    const bool may_repeat = !is_calm() && has_given_up_a_peer();
    for (std::size_t number = 0; number < sent().size(); ++number) {
      const SentRecord& job = sent()[number];
      if (takers[number].size() > 1 && !may_repeat)
        find(fmt::format("job {} was taken by two workers", number));
      if (job.acknowledged()) {
        ++outcome_.anycasts_taken;
        // A peer that leaves hands its jobs back.
        if (!takers[number].contains(job.answered_by.at(0)) && fault_ != Fault::departure)
          find(fmt::format("job {} was acknowledged by a worker that does not have it", number));
      } else if (is_calm() && job.error != errc::cancelled &&
                 (job.waits || job.error != errc::no_member || !takers[number].empty())) {
        find(fmt::format("job {} failed: {}", number, job.error.message()));
      }
    }
  }

  bool has_given_up_a_peer() {
    for (NodeIndex node = 0; node < cluster_.size(); ++node) {
      if (!cluster_.serves(node)) return true;
      const scribe::OverlayPeer& peer = cluster_.simulation().peer(node);
      if (peer.pastry().counters().evictions != 0 || peer.scribe().counters().requests_moved != 0)
        return true;
    }
    return false;
  }

  void judge_idleness(const SubscriberRecord& worker) {
    MonoTime from = worker.joined_at;
    for (std::size_t next = 0; next <= worker.received.size(); ++next) {
      const MonoTime until = std::min(
          worker.ended_at, next < worker.received.size() ? worker.received[next].at : never);
      const auto waited = [&](const SentRecord& job) {
        return std::min(until, job.completed_at) - std::max(from, job.sent_at) > idle_max;
      };
      if (until - from > idle_max && std::ranges::any_of(sent(), waited))
        return find(fmt::format("node {} stayed idle while messages waited", worker.node));
      from = until;
    }
  }

  void judge_order(const SubscriberRecord& worker) {
    std::map<NodeIndex, std::size_t> latest;
    for (const ReceivedRecord& received : worker.received) {
      const SentRecord& job = sent()[received.number];
      if (job.kind == SendKind::request && job.acknowledged() &&
          std::exchange(latest[job.node], received.number) > received.number)
        find(fmt::format("job {} was overtaken by a later request", received.number));
    }
  }

  FuzzOutcome& outcome_;
  Random random_;
  const Fault fault_;
  PeerCluster cluster_;
  std::map<NodeIndex, VirtualSubscriber*> workers_;
  std::vector<NodeIndex> senders_;
};

}  // namespace

void run_shared_work(const FuzzOptions& options, FuzzOutcome& outcome) {
  SharedWorkRun(options, outcome).run();
}

}  // namespace canopy::sim
