#include "sim/fuzz/fuzz_overload.hpp"

#include <algorithm>
#include <array>
#include <set>

#include <fmt/format.h>

#include "overlay/scribe/common/group_name.hpp"
#include "overlay/wire/batch.hpp"
#include "sim/check/delivery_checker.hpp"
#include "sim/engine/simulation.hpp"
#include "sim/topology/plane.hpp"

namespace canopy::sim {
namespace {

using namespace std::chrono_literals;

class OverloadRun final : public Observer {
 public:
  OverloadRun(const FuzzOptions& options, FuzzOutcome& outcome)
      : outcome_(outcome),
        random_(~options.seed),
        plans_(options.plans),
        fault_(static_cast<Fault>(options.seed %
                                  (plans_ ? fault_names.size() : faults_without_plans))) {
    const auto nodes = static_cast<NodeIndex>(10 + random_.below(14));
    for (NodeIndex node = 0; node < nodes; ++node)
      plane_.attach({random_.unit() * 100, random_.unit() * 100});
    simulation_ = std::make_unique<Simulation>(make_config(options), plane_);
    simulation_->observe(*this);
    if (options.overload_only && options.trace) simulation_->trace().write_to(*options.trace);
    for (NodeIndex node = 0; node < nodes; ++node) {
      const std::string name = fmt::format("node-{}@{}", node, options.seed);
      const std::uint32_t zone = plans_ ? node % (1 + options.seed % 3) : 0;
      simulation_->add_node(name, Id::hash_of(name), zone == 0 ? "" : std::to_string(zone));
      if (plans_) simulation_->links().set_rates(node, {link_rate, link_rate, zone});
      node == 0 ? simulation_->found(node) : simulation_->join(node, {0});
      simulation_->run_for(500ms);
    }
  }

  void run() {
    simulation_->run_for(5s);
    create_groups();
    load_for(Duration(random_.below(3'000'000)), true);
    strike();
    load_for(Duration(random_.below(8'000'000)), true);
    if (simulation_->state(victim_) == NodeState::hung) simulation_->resume(victim_);
    simulation_->network().heal_all(simulation_->now());
    simulation_->network().set_faults({});
    if (plans_) simulation_->links().set_rates(victim_, {link_rate, link_rate});
    load_for(Duration(random_.below(2) * 2'000'000), true);
    load_for(20s, false);
    // Partitioned rings find each other again only after a while.
    if (fault_ == Fault::partition) load_for(130s, false);
    // A slow reader holds the publishers until it has read its backlog, and only then fetches the
    // next part of what it has missed.
    for (bool is_reading = failure(); is_reading;) {
      const std::uint64_t before = outcome_.overload_deliveries;
      is_reading = has_backlog();
      load_for(20s, false);
      is_reading = is_reading || outcome_.overload_deliveries != before;
    }
    judge();
  }

 private:
  enum class Fault {
    none,
    reshaping,
    root_leaves,
    root_crashes,
    peer_crashes,
    peer_hangs,
    partition,
    // Only with plans:
    members_leave,
    peer_leaves,
    weak_uplink,
    slow_network,
    slow_downlink,
    message_loss
  };
  static constexpr std::size_t faults_without_plans = 7;
  static constexpr std::array fault_names{
      "no failure",         "trees being reshaped", "a root that leaves", "a crashed root",
      "a crashed peer",     "a stopped peer",       "a partition",        "members that leave",
      "a peer that leaves", "a weak uplink",        "a slow network",     "a slow downlink",
      "lost messages"};
  static constexpr std::uint64_t link_rate = 1'000'000;  // bytes per second
  static constexpr std::size_t window_bytes = std::size_t{32} << 10;
  static constexpr std::uint32_t queue_max = 100;  // messages
  static constexpr std::uint32_t batch_max = 40;
  static constexpr std::uint32_t in_flight_max = 300;

  struct Reader {
    std::uint64_t per_step = 0;
    std::uint64_t queued = 0;
    std::map<Id, std::uint64_t> latest = {};  // message id, by publisher
    bool left = false;
  };

  struct Source {
    NodeIndex node = 0;
    wire::AckMode ack = wire::AckMode::root;
    std::uint32_t in_flight = 0;
  };

  struct Topic {
    wire::GroupName name;
    std::map<NodeIndex, Reader> readers;
    std::vector<Source> sources;
    DeliveryChecker checker;
  };

  SimulationConfig make_config(const FuzzOptions& options) {
    SimulationConfig config;
    config.seed = options.seed;
    config.encode = options.encode;
    config.refusals = random_.chance(0.5);
    config.overlay.pastry.b = 1;  // deep trees
    config.overlay.pastry.leaf_set_size = 8;
    scribe::Config& scribe = config.overlay.scribe;
    scribe.window_min = window_bytes / 2;
    scribe.window_usual = scribe.window_max = window_bytes;
    if (fault_ == Fault::reshaping) scribe.children_entries_max = 4;
    scribe.path_collapse = !plans_ || (fault_ != Fault::none && fault_ != Fault::weak_uplink);
    if (plans_) {
      scribe.plan_burst_bytes = 4096;
      scribe.plan_chunk_bytes = 512;
      scribe.plan_stripes = 1 + options.seed % 5;
      scribe.flow.min_bytes = 16 << 10;
    }
    return config;
  }

  bool failure() const {
    return (fault_ >= Fault::root_crashes && fault_ <= Fault::partition) ||
           fault_ >= Fault::slow_downlink;
  }
  // A best-effort group keeps a publisher's order while its tree keeps its shape.
  bool keeps_order(const wire::Multicast& message) const {
    return message.epoch != 0 || fault_ == Fault::none || fault_ == Fault::weak_uplink;
  }
  bool runs(NodeIndex node) const {
    return simulation_->state(node) == NodeState::running && node != gone_;
  }
  bool has_backlog() const {
    for (const auto& [id, topic] : topics_) {
      for (const auto& [node, reader] : topic.readers)
        if (runs(node) && reader.queued != 0) return true;
    }
    return false;
  }
  // Nobody knows whether such a reader is owed the last messages of the publisher that has stopped
  // (failures.md, exception 5).
  bool has_joined_as_publisher_stopped(const Topic& topic, NodeIndex node) const {
    return std::ranges::contains(topic.sources, gone_, &Source::node) &&
           !topic.readers.at(node).latest.contains(simulation_->id(gone_));
  }
  NodeIndex any_node() { return static_cast<NodeIndex>(random_.below(simulation_->size())); }
  scribe::Scribe& scribe_of(NodeIndex node) { return simulation_->peer(node).scribe(); }

  void find(const std::string& finding) {
    if (outcome_.findings.size() >= 10) return;
    outcome_.findings.push_back(fmt::format(
        "overload with {}: {}", fault_names.at(static_cast<std::size_t>(fault_)), finding));
  }

  void create_groups() {
    for (const auto mode : {wire::GroupMode::best_effort, wire::GroupMode::ordered}) {
      const wire::GroupName name{mode == wire::GroupMode::ordered ? "ordered" : "best-effort",
                                 "overload"};
      Topic& topic = topics_[scribe::group_id(name, Id::bits)];
      topic.name = name;
      scribe_of(0).create(name, mode, [](boost::system::error_code) {});
      simulation_->run_for(1s);
      for (int i = 0; i < 6; ++i) add_reader(topic);
      for (std::uint64_t i = random_.below(3); i < 3; ++i) {
        topic.sources.push_back(
            {any_node(), random_.chance(0.25) ? wire::AckMode::members : wire::AckMode::root});
      }
    }
    simulation_->run_for(1s);
  }

  void add_reader(Topic& topic) {
    const NodeIndex node = any_node();
    if (!runs(node) || !topic.readers.try_emplace(node, Reader{4 + random_.below(30)}).second)
      return;
    scribe_of(node).join(topic.name, [&topic, node](boost::system::error_code error) {
      if (!error) topic.checker.joined(node);
    });
  }

  void remove_reader(const Id& id, Topic& topic) {
    const auto reader = topic.readers.find(any_node());
    if (reader == topic.readers.end() || std::exchange(reader->second.left, true)) return;
    scribe_of(reader->first).leave(id);
  }

  void strike() {
    auto& [id, topic] =
        *std::next(topics_.begin(), static_cast<std::ptrdiff_t>(random_.below(topics_.size())));
    victim_ = any_node();
    const bool root =
        fault_ == Fault::root_leaves || fault_ == Fault::root_crashes || random_.chance(0.3);
    for (NodeIndex node = 0; root && node < simulation_->size(); ++node) {
      if (simulation_->peer(node).pastry().is_root(id)) victim_ = node;
    }
    add_reader(topic);
    switch (fault_) {
      case Fault::none:
      case Fault::members_leave:
      case Fault::reshaping: break;
      case Fault::weak_uplink:
        simulation_->links().set_rates(victim_, {link_rate / 10, link_rate});
        break;
      case Fault::slow_network:
        for (NodeIndex node = 0; node < simulation_->size(); ++node)
          simulation_->links().set_rates(node, {link_rate / 20, link_rate});
        break;
      case Fault::slow_downlink:
        simulation_->links().set_rates(victim_, {link_rate, link_rate / 200});
        break;
      case Fault::message_loss: simulation_->network().set_faults({.loss = 0.02}); break;
      case Fault::peer_leaves:
      case Fault::root_leaves: simulation_->depart(gone_ = victim_); break;
      case Fault::root_crashes:
      case Fault::peer_crashes: simulation_->crash(gone_ = victim_); break;
      case Fault::peer_hangs: simulation_->hang(victim_); break;
      case Fault::partition:
        simulation_->network().partition({victim_, any_node(), any_node()}, Cut::both_ways,
                                         simulation_->now(), 0s);
        break;
    }
  }

  void load_for(Duration span, bool publishing) {
    for (const MonoTime end = simulation_->now() + span; simulation_->now() < end;
         simulation_->run_for(20ms)) {
      for (auto& [id, topic] : topics_) {
        for (auto& [node, reader] : topic.readers) {
          if (!runs(node) || reader.queued == 0) continue;
          reader.queued -= std::min(reader.queued, reader.per_step);
          scribe_of(node).set_subscribers_full(id, reader.queued >= queue_max);
          scribe_of(node).flush();
        }
        if (!publishing) continue;
        if (random_.chance(0.02)) add_reader(topic);
        if (fault_ == Fault::members_leave && random_.chance(0.02)) remove_reader(id, topic);
        for (Source& source : topic.sources) {
          while (runs(source.node) && source.in_flight < in_flight_max) publish(topic, source);
        }
        if (fault_ == Fault::none) send_anycast(topic);
      }
    }
  }

  void publish(Topic& topic, Source& source) {
    const auto count = static_cast<std::uint32_t>(1 + random_.below(batch_max));
    const std::uint32_t first = topic.checker.publish(count);
    wire::BatchWriter writer;
    for (std::uint32_t i = 0; i < count; ++i) {
      std::string payload(sizeof first + (plans_ ? random_.below(100) : 0), '\0');
      wire::store_big_endian(payload.data(), first + i);
      writer.append({}, payload, *wire::encoded_size({}, payload, payload.size()));
    }
    source.in_flight += count;
    const auto done = [this, &topic, &source, first](const scribe::PublishOutcome& outcome) {
      source.in_flight -= outcome.count;
      if (!outcome.error) {
        topic.checker.acknowledged(first + outcome.offset, outcome.count);
      } else if (!failure() && source.node != gone_) {
        find("a publish failed: " + outcome.error.message());
      }
    };
    scribe_of(source.node)
        .publish(topic.name, source.ack, writer.finish().body, done, {.count = count});
  }

  void send_anycast(const Topic& topic) {
    scribe_of(any_node()).anycast(topic.name, {}, [this](const scribe::AnycastOutcome& outcome) {
      if (!outcome.error && !anycasts_.contains(outcome.id))
        find("an acknowledged anycast reached nobody");
    });
  }

  bool anycast(NodeIndex, const wire::Anycast& message) override {
    if (random_.chance(0.3)) return false;
    if (!anycasts_.insert(message.id).second) find("an anycast was taken twice");
    return true;
  }

  void multicast(NodeIndex node, const wire::Multicast& message) override {
    Topic& topic = topics_.at(message.group);
    wire::Headers headers;
    for (wire::BatchReader batch(message.body.view(), message.count); !batch.done();) {
      topic.checker.delivered(
          node, wire::load_big_endian<std::uint32_t>(batch.next_payload(headers).data()));
    }
    outcome_.overload_deliveries += message.count;
    Reader& reader = topic.readers.at(node);
    const std::uint64_t before =
        std::exchange(reader.latest[message.id.publisher], message.id.sequence);
    if (plans_ && keeps_order(message) && message.id.sequence < before)
      find(fmt::format("{}: node {} got a publisher's messages out of order", topic.name.name,
                       node));
    reader.queued += message.count;
    scribe_of(node).set_subscribers_full(message.group, reader.queued >= queue_max);
    if (fault_ == Fault::none &&
        reader.queued > queue_max + 3 * window_bytes / wire::flow_bytes(0, 1)) {
      find(fmt::format("node {} was overrun with {} queued messages", node, reader.queued));
    }
  }

  void gap(NodeIndex node, const Id& group, const scribe::Missed& missed) override {
    lost(node, group, missed.last == 0 ? 0 : missed.last - missed.first + 1,
         missed.congestion ? LossCause::congestion : LossCause::peer_failure);
  }

  void lost(NodeIndex node, const Id& group, std::uint64_t count, LossCause cause) override {
    Topic& topic = topics_.at(group);
    if (count == 0 && !failure() && has_joined_as_publisher_stopped(topic, node)) return;
    topic.checker.told(node, count);
    if (cause == LossCause::congestion && !(plans_ && failure()))
      find("a loss was blamed on congestion, but no link was slow");
  }

  void judge() {
    std::uint64_t evictions = 0;
    for (NodeIndex node = 0; node < simulation_->size(); ++node) {
      if (runs(node)) evictions += simulation_->peer(node).pastry().counters().evictions;
    }
    if (!failure() && gone_ == no_node && evictions != 0) find("a live node was evicted");
    for (auto& [id, topic] : topics_) {
      topic.checker.gone(gone_);
      for (const auto& [node, reader] : topic.readers) {
        if (reader.left) topic.checker.gone(node);
      }
      for (const std::string& finding : topic.checker.judge(failure()))
        find(topic.name.name + ": " + finding);
      for (const Source& source : topic.sources) {
        if (runs(source.node) && source.in_flight != 0)
          find(topic.name.name + ": publishes never completed");
      }
    }
  }

  FuzzOutcome& outcome_;
  Random random_;
  const bool plans_;
  const Fault fault_;
  Plane plane_;
  std::map<Id, Topic> topics_;
  std::set<wire::MessageId> anycasts_;
  std::unique_ptr<Simulation> simulation_;
  NodeIndex victim_ = 0;
  NodeIndex gone_ = no_node;
};

}  // namespace

void run_overload(const FuzzOptions& options, FuzzOutcome& outcome) {
  OverloadRun(options, outcome).run();
}

}  // namespace canopy::sim
