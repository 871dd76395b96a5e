#include "sim/experiments/names_experiment.hpp"

#include <algorithm>
#include <numeric>

#include "sim/cluster/peer_cluster.hpp"
#include "sim/cluster/virtual_subscriber.hpp"

namespace canopy::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::uint32_t warm_up_seconds = 6;
// Like a client, a publisher waits while this much is unacknowledged. It skips what is due then.
constexpr std::size_t client_window_bytes = std::size_t{8} << 20;

class NamesRun {
 public:
  NamesRun(const NamesOptions& options, const Progress& progress)
      : options_(options),
        progress_(progress),
        random_(options.seed),
        cluster_(config_of(options)),
        unacknowledged_(options.publishers),
        offered_(options.names) {}

  NamesResult run() {
    form_ring();
    for (std::uint32_t name = 0; name < options_.names; ++name) subscribe(name);
    for (int waits = 0; waits < 60 && !is_settled(); ++waits) cluster_.run_for(5s);
    cluster_.run_for(2s);
    began_ = cluster_.now();
    const std::uint64_t sent = publish();
    for (std::size_t before = SIZE_MAX; std::exchange(before, deliveries()) != deliveries();)
      cluster_.run_for(10s);
    NamesResult result = evaluate();
    result.busiest_uplink =
        static_cast<double>(sent) / link_rate() / (options_.seconds - warm_up_seconds);
    return result;
  }

 private:
  static SimulationConfig config_of(const NamesOptions& options) {
    SimulationConfig config;
    config.seed = options.seed;
    return config;
  }
  static std::string text_of(std::size_t name) { return "feed." + std::to_string(name); }
  double link_rate() const { return options_.rate_mbit * 125'000; }

  void form_ring() {
    const auto rate = static_cast<std::uint64_t>(link_rate());
    while (cluster_.size() < options_.peers) {
      const NodeIndex node = cluster_.add_peer({.place = {random_.unit() * 3, random_.unit() * 3}});
      cluster_.simulation().links().set_rates(node, {rate, rate});
      cluster_.run_for(100ms);
    }
    cluster_.run_for(5s);
  }

  void subscribe(std::uint32_t name) {
    if (progress_) progress_("subscribing", static_cast<double>(name) / options_.names);
    if (options_.ordered) cluster_.create(0, text_of(name), {GroupMode::ordered});
    std::vector<NodeIndex> nodes(options_.peers);
    std::iota(nodes.begin(), nodes.end(), 0);
    std::erase(nodes, name % options_.publishers);
    while (options_.subscribers != 0 && nodes.size() > options_.subscribers)
      std::erase(nodes, NodeIndex{nodes[random_.below(nodes.size())]});
    for (const NodeIndex node : nodes)
      readers_.emplace_back(name,
                            &cluster_.subscribe(node, text_of(name), {.native = !options_.routes}));
    weights_.push_back((name == 0 ? 0 : weights_.back()) + 1.0 / (name + 1));
    cluster_.run_for(options_.peers * 1ms);
  }

  bool is_settled() {
    for (NodeIndex from = 0; from < options_.peers; ++from)
      for (NodeIndex to = 0; to < options_.peers; ++to)
        if (cluster_.simulation().links().backlog(from, to) > 1000) return false;
    return std::ranges::all_of(
        readers_, [](const auto& one) { return one.second->record().joined_at != never; });
  }

  // Returns the most bytes that a peer has sent after the warm-up.
  std::uint64_t publish() {
    const RatedLinks& links = cluster_.simulation().links();
    const double interval_us = 1e6 * options_.message_bytes / (options_.load * link_rate());
    std::vector<std::uint64_t> sent(options_.peers);
    std::size_t count = 0;
    for (std::uint32_t second = 0; second < options_.seconds; ++second) {
      if (progress_) progress_("publishing", static_cast<double>(second) / options_.seconds);
      if (options_.each_second) options_.each_second(cluster_, second);
      for (NodeIndex node = 0; second == warm_up_seconds && node < options_.peers; ++node)
        sent[node] = links.bytes_sent(node);
      while (cluster_.now() < began_ + (second + 1) * 1s) {
        const auto drawn = std::ranges::lower_bound(weights_, random_.unit() * weights_.back());
        const std::size_t name = options_.zipf ? static_cast<std::size_t>(drawn - weights_.begin())
                                               : count % options_.names;
        offered_[name] += second >= warm_up_seconds ? 1 : 0;
        send(name);
        const Duration due(static_cast<Duration::rep>(static_cast<double>(++count) * interval_us));
        cluster_.run_for(std::max(began_ + due - cluster_.now(), Duration::zero()));
      }
    }
    for (NodeIndex node = 0; node < options_.peers; ++node)
      sent[node] = links.bytes_sent(node) - sent[node];
    return std::ranges::max(sent);
  }

  void send(std::size_t name) {
    const auto node =
        static_cast<NodeIndex>((options_.shared ? random_.next() : name) % options_.publishers);
    const std::vector<SentRecord>& sent = cluster_.history().sent;
    std::deque<std::size_t>& window = unacknowledged_[node];
    while (!window.empty() && sent[window.front()].completions != 0) window.pop_front();
    if (window.size() * options_.message_bytes >= client_window_bytes || !cluster_.serves(node))
      return;
    window.push_back(sent.size());
    cluster_.send(node, {text_of(name)},
                  {.bytes = options_.message_bytes, .sender = options_.routes ? 2U : 0U});
  }

  std::size_t deliveries() const {
    std::size_t count = 0;
    for (const auto& [name, reader] : readers_) count += reader->record().received.size();
    return count;
  }

  NamesResult evaluate() const {
    const std::vector<SentRecord>& sent = cluster_.history().sent;
    const MonoTime from = began_ + warm_up_seconds * 1s;
    std::map<std::string, std::size_t> published;
    for (const SentRecord& message : sent) ++published[message.name];
    NamesResult result;
    std::vector<Duration> latencies;
    std::map<NodeIndex, std::pair<double, double>> got_and_wanted;
    for (const auto& [name, reader] : readers_) {
      const SubscriberRecord& record = reader->record();
      if (record.ended_at != never && !cluster_.serves(record.node)) continue;
      auto& [got, wanted] = got_and_wanted[record.node];
      wanted += offered_[name];
      result.lost +=
          published[record.name] - std::min(published[record.name], record.received.size());
      std::map<NodeIndex, std::size_t> next;
      for (const ReceivedRecord& received : record.received) {
        const SentRecord& message = sent[received.number];
        if (received.number < std::exchange(next[message.node], received.number + 1))
          ++result.reordered;
        if (message.sent_at >= from) latencies.push_back(received.at - message.sent_at);
        if (received.at >= from && received.at < began_ + options_.seconds * 1s) ++got;
      }
    }
    result.share = options_.load;
    for (const auto& [node, counts] : got_and_wanted)
      if (counts.second > 0)
        result.share = std::min(result.share, options_.load * counts.first / counts.second);
    std::ranges::sort(latencies);
    if (!latencies.empty()) result.p99 = latencies[latencies.size() * 99 / 100];
    return result;
  }

  const NamesOptions& options_;
  const Progress& progress_;
  Random random_;
  PeerCluster cluster_;
  std::vector<std::pair<std::uint32_t, const VirtualSubscriber*>> readers_;
  std::vector<double> weights_;  // cumulative, for Zipf's law
  std::vector<std::deque<std::size_t>> unacknowledged_;
  std::vector<std::uint32_t> offered_;  // to each name after the warm-up
  MonoTime began_;
};

}  // namespace

NamesOptions draw_mix(NamesOptions options) {
  Random random(options.seed);
  const auto between = [&](std::uint32_t least, std::uint32_t most) {
    return least + static_cast<std::uint32_t>(random.below(most - least + 1));
  };
  options.names = between(1, 500U >> random.below(6));
  options.zipf = random.chance(0.5);
  options.publishers = between(1, options.peers >> random.below(2));
  options.subscribers = between((options.peers + 2) / 3, options.peers - 1);
  return options;
}

NamesResult run_names(const NamesOptions& options, const Progress& progress) {
  return NamesRun(options, progress).run();
}

}  // namespace canopy::sim
