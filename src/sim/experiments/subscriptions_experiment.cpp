#include "sim/experiments/subscriptions_experiment.hpp"

#include <algorithm>
#include <numeric>

#include <boost/unordered/unordered_flat_set.hpp>
#include <fmt/format.h>

#include "sim/cluster/peer_cluster.hpp"
#include "sim/cluster/virtual_subscriber.hpp"

namespace canopy::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration idle_span = 60s;

Duration span_of(double seconds) {
  return std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
}
double to_seconds(Duration span) { return std::chrono::duration<double>(span).count(); }

class TrafficMeter final : public Observer {
 public:
  explicit TrafficMeter(Simulation& simulation)
      : simulation_(simulation), messages_(simulation.size()), links_(simulation.size()) {
    simulation_.observe(*this);
  }
  ~TrafficMeter() { simulation_.stop_observing(*this); }
  TrafficMeter(const TrafficMeter&) = delete;
  TrafficMeter& operator=(const TrafficMeter&) = delete;

  void sent(NodeIndex from, NodeIndex to, const wire::Message& message) override {
    ++messages_[from];
    bytes_ += wire::size_estimate(message);
    if (!pairs_.insert(std::minmax(from, to)).second) return;
    ++links_[from];
    ++links_[to];
  }

  double seconds() const { return to_seconds(simulation_.now() - started_); }
  double messages() const { return mean(messages_); }
  double bytes() const { return static_cast<double>(bytes_) / static_cast<double>(links_.size()); }
  double links() const { return mean(links_); }
  std::uint64_t most_messages() const { return std::ranges::max(messages_); }
  std::uint64_t most_links() const { return std::ranges::max(links_); }

 private:
  static double mean(const std::vector<std::uint64_t>& counts) {
    return std::accumulate(counts.begin(), counts.end(), 0.0) / static_cast<double>(counts.size());
  }

  Simulation& simulation_;
  const MonoTime started_ = simulation_.now();
  std::vector<std::uint64_t> messages_;
  std::vector<std::uint64_t> links_;
  boost::unordered_flat_set<std::pair<NodeIndex, NodeIndex>> pairs_;
  std::uint64_t bytes_ = 0;
};

// What a peer sends in a second.
struct Upkeep {
  double messages = 0;
  double bytes = 0;
};

class SubscriptionsRun {
 public:
  SubscriptionsRun(const SubscriptionsOptions& options, const Progress& progress)
      : options_(options),
        progress_(progress),
        random_(options.seed),
        cluster_(config_of(options)) {}

  SubscriptionsResult run() {
    const std::uint64_t heap_before = options_.heap_bytes();
    measure_workload(prepare());
    check_delivery();
    pass(options_.killed == 0 ? 15s : 75s, "settling");
    const Upkeep upkeep = measure_idle();
    result_.idle_messages = upkeep.messages;
    result_.idle_bytes = upkeep.bytes;
    result_.entries_per_peer = cluster_.interest_counter(any_peer(), "pattern.table_filters");
    result_.memory_bytes = options_.heap_bytes() - heap_before;
    return result_;
  }

  // Instead of run(): the messages of each peer in the same period, without the workload.
  double run_control(double seconds) {
    prepare();
    const TrafficMeter meter(cluster_.simulation());
    pass(span_of(seconds), "comparing");
    return meter.messages();
  }

 private:
  Upkeep prepare() {
    form_ring();
    if (options_.workload == Workload::matched) cluster_.subscribe(any_peer(), "orders.eu");
    pass(30s, "settling");
    const Upkeep upkeep = measure_idle();
    for (std::uint32_t left = options_.killed; left > 0; --left) cluster_.kill(any_peer());
    return upkeep;
  }

  static SimulationConfig config_of(const SubscriptionsOptions& options) {
    SimulationConfig config;
    config.seed = options.seed;
    return config;
  }

  void pass(Duration span, std::string_view doing) {
    constexpr int steps = 20;
    for (int step = 0; step < steps; ++step) {
      if (progress_) progress_(doing, static_cast<double>(step) / steps);
      cluster_.run_for(span / steps);
    }
  }

  NodeIndex any_peer() {
    for (;;) {
      const auto node = static_cast<NodeIndex>(random_.below(cluster_.size()));
      if (cluster_.serves(node)) return node;
    }
  }

  // One data centre: peers are up to 1.4 ms apart.
  void form_ring() {
    while (cluster_.size() < options_.peers) {
      if (progress_) progress_("joining", static_cast<double>(cluster_.size()) / options_.peers);
      cluster_.add_peer({.place = {random_.unit() * 10, random_.unit() * 10},
                         .seed = cluster_.size() == 0 ? 0 : any_peer()});
      cluster_.run_for(20ms);
    }
  }

  Upkeep measure_idle() {
    const TrafficMeter meter(cluster_.simulation());
    pass(idle_span, "idling");
    return {meter.messages() / meter.seconds(), meter.bytes() / meter.seconds()};
  }

  VirtualSubscriber& subscribe(NodeIndex node, const std::string& name,
                               const SubscriberSetup& setup) {
    return *subscribers_.emplace_back(&cluster_.subscribe(node, name, setup));
  }

  void start_agent(NodeIndex node) {
    const bool is_plain = options_.workload == Workload::groups;
    const SubscriberSetup setup{.native = is_plain};
    listeners_.push_back(&subscribe(node, "all", setup));
    for (int service = 0; service < 10; ++service)
      subscribe(node, fmt::format("svc.{}.{}", node, service), setup);
    subscribe(node, fmt::format("host.{}.{}", node, is_plain ? "all" : ">"), setup);
    subscribe(node, fmt::format("_INBOX.h{}.{}", node, is_plain ? "all" : "*"),
              {.native = is_plain, .direct = !is_plain});
    subscribe(node, "jobs", {.queue_group = is_plain ? "" : "workers", .native = is_plain});
  }

  // A client cannot leave before its join has completed.
  void leave_after(Duration delay, VirtualSubscriber& subscriber) {
    cluster_.after(delay, [this, &subscriber] {
      if (subscriber.is_reading()) return subscriber.leave();
      if (subscriber.record().ended_at == never) leave_after(10ms, subscriber);
    });
  }

  // Returns when the last client starts.
  Duration schedule() {
    if (options_.workload == Workload::pattern || options_.workload == Workload::matched) {
      listeners_.push_back(&subscribe(any_peer(), "orders.>", {}));
      return {};
    }
    if (options_.workload != Workload::churn) {
      for (NodeIndex node = 0; node < cluster_.size(); ++node) {
        if (cluster_.serves(node))
          cluster_.after(span_of(random_.unit() * options_.start_seconds),
                         [this, node] { start_agent(node); });
      }
      return span_of(options_.start_seconds);
    }
    for (std::uint64_t number = 0;
         static_cast<double>(number) < options_.rate * options_.churn_seconds; ++number) {
      cluster_.after(span_of(static_cast<double>(number) / options_.rate), [this, number] {
        leave_after(span_of(options_.lifetime_seconds),
                    subscribe(any_peer(), fmt::format("session.{}.>", number),
                              {.native = number % 2 == 0}));
      });
    }
    return span_of(options_.churn_seconds);
  }

  std::pair<std::uint64_t, std::uint64_t> count_rounds() const {
    std::pair<std::uint64_t, std::uint64_t> sum;
    for (NodeIndex node = 0; node < cluster_.size(); ++node) {
      if (!cluster_.serves(node)) continue;
      sum.first += cluster_.interest_counter(node, "pattern.rounds");
      sum.second += cluster_.interest_counter(node, "pattern.rounds_incomplete");
    }
    return sum;
  }

  void measure_workload(const Upkeep& upkeep) {
    cluster_.simulation().set_message_cost(
        std::chrono::microseconds(options_.message_microseconds));
    const TrafficMeter meter(cluster_.simulation());
    const MonoTime began = cluster_.now();
    const auto before = count_rounds();
    pass(schedule(), "subscribing");
    const auto is_done = [](const VirtualSubscriber* one) {
      return one->record().joined_at != never || one->record().ended_at != never;
    };
    while (!std::ranges::all_of(subscribers_, is_done) && cluster_.now() < began + 5min)
      cluster_.run_for(100ms);
    // Roots go on for a moment after their members' joins.
    const bool churns = options_.workload == Workload::churn;
    pass(churns ? span_of(options_.lifetime_seconds) : 1s, "completing");

    std::size_t failed = 0;
    for (const VirtualSubscriber* subscriber : subscribers_) {
      const SubscriberRecord& record = subscriber->record();
      if (record.joined_at == never) {
        ++failed;
        continue;
      }
      result_.ready_seconds = std::max(result_.ready_seconds, to_seconds(record.joined_at - began));
      result_.slowest_seconds =
          std::max(result_.slowest_seconds, to_seconds(record.joined_at - record.asked_at));
    }
    if (failed != 0)
      result_.findings.push_back(fmt::format("{} subscriptions did not complete", failed));
    result_.subscriptions = subscribers_.size();
    result_.seconds = meter.seconds();
    result_.messages_per_peer = meter.messages();
    result_.messages_busiest = meter.most_messages();
    result_.messages_added =
        (meter.messages() - upkeep.messages * meter.seconds()) * cluster_.size();
    result_.bytes_per_peer = meter.bytes();
    result_.bytes_added_per_peer = meter.bytes() - upkeep.bytes * meter.seconds();
    result_.links_per_peer = meter.links();
    result_.links_busiest = meter.most_links();
    result_.rounds = count_rounds().first - before.first;
    result_.rounds_incomplete = count_rounds().second - before.second;
    cluster_.simulation().set_message_cost({});
  }

  std::size_t count_received() const {
    std::size_t sum = 0;
    for (const VirtualSubscriber* subscriber : subscribers_)
      sum += subscriber->record().received.size();
    return sum;
  }

  void expect_copies(const std::string& name, std::size_t copies) {
    const std::size_t before = count_received();
    cluster_.send(any_peer(), {name});
    for (const MonoTime end = cluster_.now() + 10s;
         count_received() - before < copies && cluster_.now() < end;)
      cluster_.run_for(50ms);
    cluster_.run_for(50ms);
    if (const std::size_t arrived = count_received() - before; arrived != copies)
      result_.findings.push_back(
          fmt::format("a message to '{}' arrived {} times instead of {}", name, arrived, copies));
  }

  void check_delivery() {
    if (options_.workload == Workload::churn) return;
    if (options_.workload == Workload::pattern || options_.workload == Workload::matched)
      return expect_copies("orders.eu", 1);
    expect_copies("all", listeners_.size());
    expect_copies("jobs", options_.workload == Workload::groups ? listeners_.size() : 1);
    for (int sample = 0; sample < 5; ++sample) {
      expect_copies(fmt::format("svc.{}.{}", any_peer(), sample), 1);
      expect_copies(fmt::format("host.{}.all", any_peer()), 1);
      expect_copies(fmt::format("_INBOX.h{}.all", any_peer()), 1);
    }
  }

  const SubscriptionsOptions options_;
  const Progress& progress_;
  Random random_;
  PeerCluster cluster_;
  std::vector<VirtualSubscriber*> subscribers_;
  std::vector<VirtualSubscriber*> listeners_;  // to the name that all share
  SubscriptionsResult result_;
};

}  // namespace

SubscriptionsResult run_subscriptions(const SubscriptionsOptions& options,
                                      const Progress& progress) {
  SubscriptionsResult result = SubscriptionsRun(options, progress).run();
  // One subscription adds less than idle traffic varies from one second to the next.
  if (result.subscriptions == 1) {
    const double idle = SubscriptionsRun(options, progress).run_control(result.seconds);
    result.messages_added = (result.messages_per_peer - idle) * options.peers;
  }
  return result;
}

}  // namespace canopy::sim
