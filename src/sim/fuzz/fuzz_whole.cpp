#include "sim/fuzz/fuzz_whole.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <canopy/pattern.hpp>

#include "overlay/delivery/parts.hpp"
#include "sim/check/stream_checker.hpp"
#include "sim/cluster/virtual_subscriber.hpp"
#include "sim/fuzz/fuzz_choices.hpp"
#include "sim/fuzz/fuzz_clients.hpp"

namespace canopy::sim {

namespace {

using namespace std::chrono_literals;

class WholeRun : FuzzChoices {
 public:
  WholeRun(const FuzzOptions& options, FuzzOutcome& outcome)
      : FuzzChoices(options.seed * 3 + 1),
        outcome_(outcome),
        route_random_(options.seed * 3 + 2),
        load_random_(~options.seed),
        cluster_(make_config(options)),
        clients_(cluster_, options) {
    if (options.patterns_only && options.trace)
      cluster_.simulation().trace().write_to(*options.trace);
  }

  void run() {
    for (std::uint64_t peers = 4 + random_.below(9) + extra_peers_; peers > 0; --peers) {
      add_peer();
      cluster_.run_for(500ms + 10 * delay_max_);
    }
    cluster_.run_for(2s);
    create_groups();
    clients_.start();
    for (std::uint64_t count = 12 + extra_peers_ / 2; count > 0; --count) subscribe(any_node());
    for (const char* name : streams) start_stream(name);
    use_for(3s, 40);
    cluster_.run_for(4s);
    if (has_rates_ && extra_peers_ == 0 && load_random_.chance(0.5)) send_bursts();
    for (std::uint64_t faults = random_.below(4); faults > 0; --faults) {
      use_for(200ms, 5);
      const Duration span = strike();
      use_for(1s, 15);
      use_for(up_to(2 * span), 25);
    }
    use_for(std::max(healed_at_ - cluster_.now(), Duration(1s)), 15);
    use_for(4s, 25);
    for (VirtualSubscriber* subscriber : subscribers_) subscriber->hurry();
    clients_.hurry();
    streams_until_ = cluster_.now();
    cluster_.run_for(healed_at_ == MonoTime{} ? 1s : failure_aftermath);
    is_ending_ = true;
    use_for(1s, 20);
    cluster_.run_for(request_time + 1s);
    await_backlog();
    judge();
  }

 private:
  // Those from "a.ordered" on are created, and the log also stores "b.y.x".
  static constexpr std::array names{"a.x", "a.y",       "a.z.x",    "b.x",     "b.y.x",
                                    "c",   "a.ordered", "a.secret", "b.plain", "a.log"};
  static constexpr std::size_t joined_names = 6;
  static constexpr std::array patterns{"a.>", "a.*", "*.x", ">", "b.*.x"};
  static constexpr std::array services{"a.x", "c", "a.ordered"};
  // Each has one publisher at a time.
  static constexpr std::array streams{"s.x", "s.plain"};
  static constexpr NodeIndex gateway = 1;
  static constexpr std::uint64_t link_rate = 12'500'000;
  static constexpr std::chrono::seconds request_time{12};

  NodeIndex any_node() { return static_cast<NodeIndex>(random_.below(cluster_.size())); }

  SimulationConfig make_config(const FuzzOptions& options) {
    SimulationConfig config;
    config.seed = options.seed;
    config.encode = options.encode;
    config.refusals = random_.chance(0.5);
    config.disks = random_.chance(0.5);
    config.overlay.pastry.b = 1;  // deep trees
    config.overlay.pastry.leaf_set_size = 8;
    config.overlay.scribe.path_collapse = random_.chance(0.5);
    if (random_.chance(0.3)) config.overlay.scribe.history_bytes_max = 64 << 10;
    if (options.plans) {
      config.overlay.scribe.relay = RelayPolicy::always;
      config.overlay.scribe.plan_burst_bytes = 0;
    }
    return config;
  }

  void add_peer() {
    const double extent = static_cast<double>(delay_max_.count()) / 141;
    const NodeIndex node = cluster_.add_peer(
        {{random_.unit() * extent, random_.unit() * extent}, cluster_.size() == gateway});
    // Peers take a link with a rate for one to another machine.
    if (has_rates_) cluster_.simulation().links().set_rates(node, {link_rate, link_rate});
  }

  void create_groups() {
    std::set<NodeIndex> even;
    for (NodeIndex node = 0; node < cluster_.size(); node += 2) even.insert(node);
    const std::uint64_t retention = random_.chance(0.3) ? 20 * (payload_bytes_ + 10) : 0;
    const std::map<std::string, GroupRecord> groups{
        {"a.ordered", {GroupMode::ordered}},
        {"a.secret", {GroupMode::ordered, even}},
        {"b.plain", {GroupMode::best_effort}},
        {"s.plain", {GroupMode::best_effort}},
        {"a.log", {GroupMode::durable, {}, "b.y.*", retention}}};
    for (const auto& [name, group] : groups) {
      if (const auto error = cluster_.create(any_node(), name, group))
        outcome_.findings.push_back(fmt::format("cannot create '{}': {}", name, error.message()));
    }
  }

  // --- Faults ---

  NodeIndex choose_victim() {
    switch (random_.below(7)) {
      case 0: return cluster_.root_of(scribe::group_id(interest::table_group(), Id::bits));
      case 1: return cluster_.root_of(PeerCluster::id_of(pick(names)));
      case 2: return gateway;
      case 3: return cluster_.root_of(PeerCluster::id_of(pick(streams)));
      case 4: return stream_publisher_;
      default: return any_node();
    }
  }

  // Returns how long the fault lasts.
  Duration strike() {
    const NodeIndex victim = choose_victim();
    const Duration span = up_to(pick(std::array<Duration, 4>{2s, 8s, 15s, 45s}));
    healed_at_ = std::max(healed_at_, cluster_.now() + span);
    const auto note = [&](const std::string& what) {
      story_.push_back(fmt::format("{} at {} ms for {} ms", what,
                                   cluster_.now().time_since_epoch() / 1ms, span / 1ms));
    };
    const std::uint64_t kind = cluster_.serves(victim) ? random_.below(11) : 10;
    if (kind < 4) {
      kind < 2 ? cluster_.kill(victim) : cluster_.stop(victim);
      const bool returns = victim == gateway || random_.chance(0.6);
      if (returns) cluster_.after(span, [this, victim] { restart(victim); });
      note(fmt::format("node {} {}{}", victim, kind < 2 ? "killed" : "stopped",
                       returns ? " and restarted" : ""));
    } else if (kind < 6) {
      cluster_.pause(victim, span);
      note(fmt::format("node {} paused", victim));
    } else if (kind < 8) {
      std::set<NodeIndex> side{victim};
      for (std::uint64_t more = random_.below(3); more > 0; --more) side.insert(any_node());
      cluster_.cut({side.begin(), side.end()}, span);
      note(fmt::format("nodes {} cut off", fmt::join(side, "+")));
    } else if (kind == 8) {
      cluster_.degrade_links({.loss = 0.02, .duplication = 0.02}, span);
      note("lossy links");
    } else if (kind == 9) {
      cluster_.stall_links_to(victim, std::min<Duration>(span, 2s));
      note(fmt::format("links to node {} stalled", victim));
    } else {
      add_peer();
      note("a new peer");
    }
    return span;
  }

  void restart(NodeIndex node) {
    if (cluster_.simulation().stopped(node)) return cluster_.restart(node);
    cluster_.after(100ms, [this, node] { restart(node); });
  }

  // --- Clients ---

  bool keeps_rights(const SubscriberRecord& subscriber, NodeIndex node) const {
    const std::set<NodeIndex>& admitted = cluster_.history().groups.at("a.secret").admitted;
    return !pattern_matches(subscriber.name, "a.secret") ||
           admitted.contains(subscriber.node) == admitted.contains(node);
  }

  void use_for(Duration span, int steps) {
    for (int step = 0; step < steps; ++step) {
      if (random_.chance(0.1)) subscribe(any_node());
      if (random_.chance(0.1) && !is_ending_ && !subscribers_.empty()) disturb(*pick(subscribers_));
      if (!is_ending_) clients_.disturb();
      for (VirtualSubscriber* subscriber : subscribers_) {
        if (!subscriber->can_resume() || !random_.chance(0.2)) continue;
        const NodeIndex node = any_node();
        if (cluster_.serves(node) && keeps_rights(subscriber->record(), node))
          subscriber->resume(node);
      }
      send(any_node());
      cluster_.run_for(span / steps);
    }
  }

  void subscribe(NodeIndex node) {
    if (!cluster_.serves(node)) return;
    SubscriberSetup setup;
    if (random_.chance(0.4) && !is_ending_) {
      setup.queue_messages_max = 1 + random_.below(20);
      setup.flow = pick(std::array{FlowPolicy::automatic, FlowPolicy::wait, FlowPolicy::drop});
      setup.batch = 1 + random_.below(8);
      setup.pause = up_to(300ms);
    }
    std::string name = pick(names);
    switch (random_.below(6)) {
      case 0: name = pick(patterns); break;
      case 1: name = pick(patterns); [[fallthrough]];
      case 2: setup.queue_group = random_.chance(0.8) ? "q" : "r"; break;
      case 3:
        name = pick(services);
        setup.requests = random_.below(4);
        break;
      case 4:
        name = random_.chance(0.6) ? "a.log" : "a.ordered";
        setup.replays = name == "a.log" && random_.chance(0.5);
        [[fallthrough]];
      default: setup.resumes = name != "a.secret" && random_.chance(0.7);
    }
    setup.native = setup.resumes || !route_random_.chance(route_share_);
    if (!setup.native && setup.queue_group.empty() && !setup.replays && route_random_.chance(0.4)) {
      name = names.at(route_random_.below(joined_names));
      setup.requests = 0;
    }
    // Half of the patterns and workers reconnect too.
    if (setup.native && (looks_like_pattern(name) || !setup.queue_group.empty()))
      setup.resumes = subscribers_.size() % 2 == 0;
    add_subscriber(node, name, setup);
  }

  void add_subscriber(NodeIndex node, const std::string& name, const SubscriberSetup& setup) {
    if (!setup.native || !clients_.subscribe(name, setup))
      subscribers_.push_back(&cluster_.subscribe(node, name, setup));
  }

  void start_stream(const std::string& name) {
    for (std::uint64_t count = 1 + random_.below(3); count > 0; --count) subscribe_to_stream(name);
    // Compilers evaluate arguments in different orders, and a seed must mean one schedule.
    const Duration pause_max = pick(std::array<Duration, 3>{100ms, 400ms, 2s});
    stream(name, any_node(), pause_max);
  }

  void subscribe_to_stream(const std::string& name) {
    const NodeIndex node = any_node();
    if (!cluster_.serves(node)) return;
    SubscriberSetup setup{.resumes = random_.chance(0.7)};
    if (random_.chance(0.2)) {
      setup.queue_messages_max = 1 + random_.below(20);
      setup.flow = pick(std::array{FlowPolicy::automatic, FlowPolicy::wait, FlowPolicy::drop});
      setup.pause = up_to(300ms);
    }
    add_subscriber(node, name, setup);
  }

  void stream(const std::string& name, NodeIndex node, Duration pause_max) {
    if (cluster_.now() >= streams_until_) return;
    const Duration pause = up_to(pause_max);
    const auto once_in = [&](Duration span) { return up_to(span) <= pause; };
    if (once_in(8s)) subscribe_to_stream(name);
    if (once_in(cluster_.serves(node) ? 60s : 5s)) node = any_node();
    if (cluster_.serves(node)) {
      stream_publisher_ = node;
      const Ack ack = once_in(60s) ? Ack::members : Ack::root;
      cluster_.send(node, std::vector(1 + random_.below(3), name),
                    {.bytes = payload_bytes_, .ack = ack, .sender = node % 3});
    }
    cluster_.after(pause, [=, this] { stream(name, node, pause_max); });
  }

  // Bursts queue on the links, so messages are on their way when their path changes: from a route
  // to a carrier or the tree, and from a direct path to the root.
  void send_bursts() {
    const auto publisher = static_cast<NodeIndex>(load_random_.below(cluster_.size()));
    const bool native = load_random_.chance(0.4);
    const std::string name = native ? "direct" : "routed";
    for (std::uint64_t count = 1 + load_random_.below(native ? 1 : 4); count > 0; --count) {
      const auto node = static_cast<NodeIndex>((publisher + count) % cluster_.size());
      subscribers_.push_back(&cluster_.subscribe(node, name, {.native = native}));
      if (load_random_.chance(0.5))
        cluster_.simulation().links().set_rates(node, {link_rate, link_rate / 4});
    }
    for (int count = 0; count < 8; ++count, cluster_.run_for(500ms))
      cluster_.send(publisher, {name});
    const std::uint64_t counted_at = load_random_.below(60);
    for (std::uint64_t count = 0; count < 40; ++count, cluster_.run_for(1ms)) {
      cluster_.send(publisher, {name},
                    {.bytes = 40'000,
                     .ack = count == counted_at ? Ack::members : Ack::root,
                     .sender = publisher % 2});
    }
    cluster_.run_for(5s);
  }

  void disturb(VirtualSubscriber& subscriber) {
    if (!subscriber.is_reading() || !cluster_.serves(subscriber.record().node)) return;
    switch (random_.below(4)) {
      case 0: return subscriber.stall(up_to(5s));
      case 1: return subscriber.drain();
      default: return subscriber.leave();
    }
  }

  void send(NodeIndex node) {
    if (!cluster_.serves(node)) return;
    SendSetup setup{.bytes = payload_bytes_, .sender = node % 3};
    std::vector<std::string> batch(1 + random_.below(12));
    if (random_.chance(0.2)) {
      setup.kind = pick(std::array{SendKind::to_one, SendKind::request, SendKind::request_to_all});
      setup.within = request_time;
      batch.assign(1 + batch.size() / 4, pick(services));
    } else {
      if (random_.chance(0.2)) setup.ack = Ack::members;
      if (random_.chance(0.3)) setup.key = std::to_string(random_.below(5));
      for (std::string& name : batch) name = pick(names);
      if (random_.chance(0.6)) std::ranges::fill(batch, pick(names));
    }
    if (!clients_.send(batch, setup)) cluster_.send(node, batch, setup);
  }

  // A route to a small queue carries one queueful in each round trip, which a stream can exceed.
  // Jobs also wait for workers that are away.
  void await_backlog() {
    // Such a job may be acknowledged already, and goes to another worker when its wait has ended.
    const auto has_crashed_worker = [](const SubscriberRecord& one) {
      return one.is_client && !one.queue_group.empty() && one.ended_at != never;
    };
    if (std::ranges::any_of(cluster_.history().subscribers, has_crashed_worker))
      cluster_.run_for(25s);
    MonoTime progress_at;
    for (std::ptrdiff_t before = 0;; cluster_.run_for(2s)) {
      const auto open = std::ranges::count(cluster_.history().sent, 0U, &SentRecord::completions);
      if (std::exchange(before, open) != open) progress_at = cluster_.now();
      if (open == 0 || cluster_.now() > progress_at + 30s) break;
    }
    for (std::size_t before = 0; std::exchange(before, count_received()) != count_received();)
      cluster_.run_for(500ms);
  }

  std::size_t count_received() const {
    std::size_t count = 0;
    for (const SubscriberRecord& one : cluster_.history().subscribers) count += one.received.size();
    return count;
  }

  void judge() {
    Findings findings = check_guarantees(cluster_.history(), outcome_.guarantees);
    std::ranges::move(check_streams(cluster_.history(), outcome_.guarantees),
                      std::back_inserter(findings));
    for (NodeIndex node = 0; node < cluster_.size(); ++node) {
      if (!cluster_.simulation().stopped(node) && !cluster_.uses_interest_table(node))
        findings.push_back(fmt::format("node {} does not use the interest table", node));
    }
    if (!findings.empty()) {
      outcome_.findings.push_back(fmt::format("{} whole peers, up to {} ms apart; faults: [{}]",
                                              cluster_.size(), delay_max_ / 1ms,
                                              fmt::join(story_, "; ")));
    }
    outcome_.findings.insert(outcome_.findings.end(), findings.begin(), findings.end());
    for (const SubscriberRecord& subscriber : cluster_.history().subscribers)
      outcome_.pattern_deliveries += subscriber.received.size();
    outcome_.trace_hash ^= cluster_.simulation().trace().hash();
    outcome_.events += cluster_.simulation().events();
    outcome_.virtual_time += cluster_.now().time_since_epoch();
  }

  FuzzOutcome& outcome_;
  Random route_random_;
  Random load_random_;
  // About 60 in all, so that the table's tree is deep.
  const std::uint64_t extra_peers_ = load_random_.chance(0.06) ? 52 : 0;
  const double route_share_ = 0.5 * static_cast<double>(route_random_.below(3));
  const Duration delay_max_ = pick(std::array<Duration, 4>{1ms, 14ms, 14ms, 80ms});
  const bool has_rates_ = random_.chance(0.3);
  const std::size_t payload_bytes_ = random_.chance(0.2) ? 5000 : 0;
  ClientCluster cluster_;
  FuzzClients clients_;
  std::vector<VirtualSubscriber*> subscribers_;
  std::vector<std::string> story_;
  MonoTime healed_at_ = {};
  MonoTime streams_until_ = never;
  NodeIndex stream_publisher_ = 0;  // the latest one
  bool is_ending_ = false;
};

}  // namespace

void run_whole_peers(const FuzzOptions& options, FuzzOutcome& outcome) {
  WholeRun(options, outcome).run();
}

}  // namespace canopy::sim
