#include "sim/fuzz/fuzz_names.hpp"

#include <algorithm>
#include <numeric>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sim/cluster/group_model.hpp"
#include "sim/cluster/virtual_subscriber.hpp"

namespace canopy::sim {

namespace {

using namespace std::chrono_literals;

class CreatedNamesRun {
 public:
  explicit CreatedNamesRun(const FuzzOptions& options)
      : random_(options.seed ^ 0x6e616d65), cluster_(make_config(options)), model_(cluster_, 12) {
    if (options.trace) cluster_.simulation().trace().write_to(*options.trace);
  }

  FuzzOutcome run() {
    for (NodeIndex node = 0; node < peers_; ++node, cluster_.run_for(200ms))
      cluster_.add_peer({{random_.unit() * 20, random_.unit() * 20}, node == gateway});
    await_whole_ring();
    for (std::size_t group = 0; group + 2 < model_.size(); ++group) change(any_node(), group);
    work_for(3s);
    if (forgets_deletions_) remove_host();
    for (std::uint64_t faults = 1 + random_.below(2); faults > 0; --faults) {
      const std::uint64_t kind = random_.below(5);
      kind < 2 ? cut() : kind < 4 ? fail_power() : restart_in_turn();
      work_for(up_to(12s));
    }
    work_for(GroupModel::learning_time + 2s);
    await_whole_ring();
    judge();
    return {.findings = findings_,
            .trace_hash = cluster_.simulation().trace().hash(),
            .events = cluster_.simulation().events(),
            .virtual_time = cluster_.now().time_since_epoch(),
            .group_changes = model_.acknowledged_changes()};
  }

 private:
  static constexpr NodeIndex gateway = 1;
  static constexpr Duration short_deletion_memory = 10s;
  // The time limits of a join and a publish that must succeed. A join may run into a failed peer.
  static constexpr Duration join_time = 8s;
  static constexpr Duration publish_time = 4s;
  static constexpr std::size_t findings_per_kind_max = 3;

  SimulationConfig make_config(const FuzzOptions& options) {
    SimulationConfig config{
        .seed = options.seed, .overlay = {}, .encode = options.encode, .disks = true};
    config.refusals = random_.chance(0.5);
    if (forgets_deletions_) config.overlay.scribe.deletion_memory = short_deletion_memory;
    return config;
  }

  Duration up_to(Duration span) { return random_.jittered(span / 2, 0.99); }
  NodeIndex any_node() { return static_cast<NodeIndex>(random_.below(peers_)); }
  static auto in_ms(MonoTime at) { return at.time_since_epoch() / 1ms; }

  std::vector<NodeIndex> shuffled_nodes() {
    std::vector<NodeIndex> nodes(peers_);
    std::iota(nodes.begin(), nodes.end(), 0);
    for (NodeIndex i = 1; i < peers_; ++i) std::swap(nodes[i], nodes[random_.below(i + 1)]);
    return nodes;
  }

  // --- Faults ---

  void note(const std::string& event) {
    story_.push_back(fmt::format("{} ms: {}", in_ms(cluster_.now()), event));
  }

  void cut() {
    const std::vector<NodeIndex> nodes = shuffled_nodes();
    std::vector<NodeIndex> side = nodes;
    side.resize(random_.chance(0.5) ? 1 : 1 + random_.below(peers_ / 2));
    const bool is_long = random_.chance(0.6);
    const Duration span = up_to(12s) + (is_long ? 22s : 0s);
    note(fmt::format("nodes {} cut off for {} ms", fmt::join(side, "+"), span / 1ms));
    cluster_.cut(side, span);
    if (!is_long) return work_for(span);
    work_for(span - join_time - publish_time);
    // The peers of a small side need not know each other, so one of them talks to itself.
    expect_delivery(nodes[0], nodes[0], fmt::format("uncreated.a{}", story_.size()), {});
    expect_delivery(nodes[peers_ - 2], nodes.back(), fmt::format("uncreated.b{}", story_.size()),
                    {});
    work_for(join_time + publish_time);
  }

  void fail_power() {
    note("power failure");
    for (NodeIndex node = 0; node < peers_; ++node)
      if (!cluster_.simulation().stopped(node)) cluster_.kill(node);
    work_for(1s);
    // The fewer peers are running, the more they lack, so the first ones get the most time.
    int booted = 0;
    for (const NodeIndex node : shuffled_nodes()) {
      boot(node);
      ++booted;
      work_for(up_to(Duration(24s) / (booted * booted)));
    }
  }

  // Changes go on while some peers are shut down. These then boot while the others are away.
  void restart_in_turn() {
    std::vector<NodeIndex> nodes = shuffled_nodes();
    nodes.resize(1 + random_.below(peers_ - 1));
    for (const NodeIndex node : nodes) {
      note(fmt::format("node {} stopped", node));
      if (cluster_.serves(node)) cluster_.stop(node);
      work_for(up_to(2s));
    }
    work_for(8s);
    fail_power();
  }

  // The host stays away until the deletions that it has missed are forgotten.
  void remove_host() {
    const NodeIndex host = any_node();
    const bool says_goodbye = random_.chance(0.5);
    note(fmt::format("node {} {}", host, says_goodbye ? "stopped" : "killed"));
    says_goodbye ? cluster_.stop(host) : cluster_.kill(host);
    work_for(6s);
    for (std::size_t group = 0; group < model_.size(); group += 2)
      change((host + 1) % peers_, group);
    // Peers drop their expired deletions at each refresh.
    work_for(short_deletion_memory + scribe::Config().child_refresh_interval + 1s);
    random_.chance(0.3) ? fail_power() : boot(host);
    work_for(up_to(12s));
  }

  void boot(NodeIndex node) {
    note(fmt::format("node {} boots", node));
    cluster_.restart(node);
  }

  void await_whole_ring() {
    const MonoTime end = cluster_.now() + 90s;
    for (model_.observe(); !model_.is_whole(); model_.observe()) {
      if (cluster_.now() >= end) return report("the ring stays split", "after 90 s");
      cluster_.run_for(GroupModel::observation_interval);
    }
  }

  // --- Clients ---

  void work_for(Duration span) {
    for (const MonoTime end = cluster_.now() + span; cluster_.now() < end;) {
      model_.observe();
      for (NodeIndex node = 0; node < peers_; ++node)
        if (cluster_.serves(node)) use_groups(node);
      cluster_.run_for(std::min<Duration>(end - cluster_.now(), GroupModel::observation_interval));
    }
  }

  // A call costs more in a large ring, so each ring gets the same number. That also concentrates
  // the attempts on small sides, where definitions are most likely to be missing.
  void use_groups(NodeIndex node) {
    const double share = 1.0 / static_cast<double>(model_.ring_size(node));
    const auto any_group = [this] { return random_.below(model_.size()); };
    if (random_.chance(0.08 / peers_)) change(node, any_group());
    if (random_.chance(0.05 * share)) model_.create_as_stranger(node, any_group());
    if (random_.chance(0.2 * share)) subscribe(node, any_group());
    if (random_.chance(share)) publish(node, any_group());
  }

  void change(NodeIndex node, std::size_t group) {
    const bool exists = model_.surely_exists(group);
    if (exists && random_.chance(0.5)) return model_.remove(node, group);
    GroupVersion wish{static_cast<GroupMode>(1 + random_.below(3))};
    if (exists || random_.chance(0.6)) wish.token = fmt::format("group-token-{:04}", ++tokens_);
    wish.has_subjects = wish.mode == GroupMode::durable && random_.chance(0.5);
    model_.define(node, group, wish);
  }

  // The joins of a peer share its membership, so they must not mix tokens. For each group, a third
  // of the peers show the current token, a third the previous one, and the rest none.
  void subscribe(NodeIndex node, std::size_t group) {
    SubscriberSetup setup{.native = random_.chance(0.5)};
    const bool is_pattern = random_.chance(0.1);
    if (random_.chance(0.25)) setup.queue_group = "q";
    const std::size_t age = (node + 3 - group % 3) % 3;
    if (!is_pattern && setup.queue_group.empty() && age < 2)
      setup.token = model_.version(group, age).token;
    VirtualSubscriber& subscriber =
        cluster_.subscribe(node, is_pattern ? "*" : GroupModel::name_of(group), setup);
    cluster_.after(up_to(40s), [&subscriber] {
      if (subscriber.is_reading()) subscriber.leave();
    });
  }

  void publish(NodeIndex node, std::size_t group) {
    std::string name = GroupModel::name_of(group);
    if (model_.version(group).has_subjects && random_.chance(0.5)) name += ".subject";
    const std::size_t age = random_.chance(0.7) ? 0 : 1;
    cluster_.send(node, {name},
                  {.token = random_.chance(0.8) ? model_.version(group, age).token : ""});
  }

  // --- Checks ---

  const SubscriberRecord& expect_delivery(NodeIndex from, NodeIndex to, const std::string& name,
                                          const SubscriberSetup& setup) {
    const SubscriberRecord& record = cluster_.subscribe(to, name, setup).record();
    // A peer that was cut off while it booted cannot join the ring before the cut ends.
    if (!cluster_.serves(from) || !cluster_.serves(to)) return record;
    cluster_.after(join_time, [=, this, &record] {
      const std::size_t number = cluster_.history().sent.size();
      cluster_.send(from, {name}, {.token = setup.token});
      cluster_.after(publish_time, [=, this, &record] {
        const SentRecord& sent = cluster_.history().sent[number];
        if (has_received(record, number) && sent.acknowledged()) return;
        report("a name does not work",
               fmt::format("{}, for node {} (join: {}, publish: {})", describe(number), to,
                           record.error.message(), sent.error.message()));
      });
    });
    return record;
  }

  void judge() {
    std::map<std::size_t, const SubscriberRecord*> readers;
    for (std::size_t group = 0; group < model_.size() && model_.is_whole(); ++group) {
      if (!model_.surely_exists(group)) continue;
      const GroupVersion& latest = model_.version(group);
      readers[group] =
          &expect_delivery(any_node(), group % 3, GroupModel::name_of(group),
                           {.replays = latest.mode == GroupMode::durable, .token = latest.token});
    }
    cluster_.run_for(join_time + publish_time);
    model_.await_calls();
    if (model_.is_whole())
      for (const std::string& finding : model_.compare(any_node()))
        report("a definition is wrong", finding);
    for (std::size_t number = 0; number < cluster_.history().sent.size(); ++number)
      judge_publish(number, readers);
    for (const SubscriberRecord& subscriber : cluster_.history().subscribers)
      for (const ReceivedRecord& received : subscriber.received)
        judge_receipt(subscriber, received);
    if (!findings_.empty())
      findings_.push_back(fmt::format("{} peers; {}", peers_, fmt::join(story_, "; ")));
  }

  // `readers` have replayed the logs that exist in the end.
  void judge_publish(std::size_t number,
                     const std::map<std::size_t, const SubscriberRecord*>& readers) {
    const SentRecord& sent = cluster_.history().sent[number];
    const std::optional<std::size_t> group = group_of(sent);
    if (!group || !sent.acknowledged()) return;
    const auto versions = model_.possible_versions(*group, sent.sent_at, sent.completed_at);
    const bool is_subject = sent.name != GroupModel::name_of(*group);
    const bool is_durable = std::ranges::all_of(versions, [&](const GroupVersion& version) {
      return version.mode == GroupMode::durable && (version.has_subjects || !is_subject);
    });
    if (!admits(versions, sent.token) && (is_durable || !is_subject))
      report("a stranger's publish was accepted", describe(number));
    const bool was_replayed = readers.contains(*group) &&
                              versions.front().created_at == model_.version(*group).created_at;
    if (is_durable &&
        (sent.stored_at == 0 || (was_replayed && !has_received(*readers.at(*group), number))))
      report("an acknowledged message was not stored", describe(number));
  }

  void judge_receipt(const SubscriberRecord& subscriber, const ReceivedRecord& received) {
    const SentRecord& sent = cluster_.history().sent[received.number];
    const std::optional<std::size_t> group = group_of(sent);
    if (!group ||
        admits(model_.possible_versions(*group, sent.sent_at, received.at), subscriber.token))
      return;
    std::string way = subscriber.is_native ? "join" : "route";
    if (!subscriber.queue_group.empty()) way = "queue group";
    if (subscriber.name == "*") way += " with a pattern";
    report(
        "a stranger got a message by a " + way,
        fmt::format("{}, reached node {} at {} ms, with the token '{}'", describe(received.number),
                    subscriber.node, in_ms(received.at), subscriber.token));
  }

  static std::optional<std::size_t> group_of(const SentRecord& sent) {
    if (sent.name.starts_with("uncreated")) return std::nullopt;
    return std::stoul(sent.name.substr(1));
  }

  static bool admits(const std::vector<GroupVersion>& versions, const std::string& token) {
    return std::ranges::any_of(versions, [&](const GroupVersion& version) {
      return version.token.empty() || version.token == token;
    });
  }

  static bool has_received(const SubscriberRecord& subscriber, std::size_t number) {
    return std::ranges::count(subscriber.received, number, &ReceivedRecord::number) != 0;
  }

  std::string describe(std::size_t number) const {
    const SentRecord& sent = cluster_.history().sent[number];
    return fmt::format("message {} to {}, sent by node {} at {} ms with the token '{}'", number,
                       sent.name, sent.node, in_ms(sent.sent_at), sent.token);
  }

  void report(const std::string& kind, const std::string& details) {
    if (++counts_[kind] <= findings_per_kind_max) findings_.push_back(kind + ": " + details);
  }

  Random random_;
  const NodeIndex peers_ =
      static_cast<NodeIndex>(3 + random_.below(random_.chance(0.08) ? 38 : 10));
  const bool forgets_deletions_ = random_.chance(0.25);
  PeerCluster cluster_;
  GroupModel model_;
  std::size_t tokens_ = 0;
  std::vector<std::string> story_;
  std::map<std::string, std::size_t> counts_;  // of the findings, by kind
  Findings findings_;
};

}  // namespace

FuzzOutcome run_names(const FuzzOptions& options) { return CreatedNamesRun(options).run(); }

}  // namespace canopy::sim
