#include "sim/fuzz/fuzz_turnover.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "base/mix.hpp"
#include "sim/cluster/group_model.hpp"

namespace canopy::sim {

namespace {

using namespace std::chrono_literals;

class TurnoverRun {
 public:
  explicit TurnoverRun(const FuzzOptions& options)
      : random_(options.seed ^ 0x7475726e),
        kind_(static_cast<Kind>(options.seed % kind_names.size())),
        extent_(random_.chance(0.7) ? 10 : 200),
        cluster_(make_config(options)),
        model_(cluster_, 20 + random_.below(60)) {
    if (options.turnover_only && options.trace)
      cluster_.simulation().trace().write_to(*options.trace);
  }

  void run(FuzzOutcome& outcome) {
    const std::size_t originals = 2 + random_.below(random_.chance(0.8) ? 5 : 20);
    while (lasting_.size() < originals) add_lasting(1);
    change_all();
    if (kind_ != Kind::replacements) add_crowd();
    change_all();
    const auto has_originals = [&] {
      return kind_ != Kind::crowds && std::ranges::min(lasting_) < originals;
    };
    for (int step = 0; findings_.empty() && (step < steps_min || has_originals()); ++step) {
      take_step();
      if (random_.chance(0.5)) work_for(Duration(random_.below(6'000'000)));
    }
    if (random_.chance(0.7)) remove_crowd(1);
    judge(outcome);
  }

 private:
  enum class Kind { replacements, crowds, both, scaling };
  static constexpr std::array kind_names{"replacements", "crowds", "replacements and crowds",
                                         "replacements, crowds and scaling"};
  static constexpr int steps_min = 6;
  static constexpr std::size_t crowd_max = 50;
  static constexpr Duration detection_time = 5s;

  SimulationConfig make_config(const FuzzOptions& options) {
    SimulationConfig config;
    config.seed = options.seed;
    config.encode = options.encode;
    config.disks = random_.chance(0.5);
    config.refusals = random_.chance(0.5);
    if (random_.chance(0.25)) {
      config.overlay.pastry.leaf_set_size = 8;
      config.overlay.scribe.root_replicas = 3;
    }
    return config;
  }

  // --- Peers ---

  void take_step() {
    if (kind_ == Kind::crowds || (kind_ != Kind::replacements && random_.chance(0.3))) {
      if (crowd_.empty() || random_.chance(0.3)) return add_crowd();
      return remove_crowd(random_.chance(0.6) ? 1 : random_.unit());
    }
    kind_ == Kind::scaling&& random_.chance(0.3) ? scale_out_and_in() : replace_one();
  }

  NodeIndex start_peer(bool transient, NodeIndex seed) {
    return cluster_.add_peer({.place = {random_.unit() * extent_, random_.unit() * extent_},
                              .seed = seed,
                              .transient = transient});
  }

  NodeIndex any_of(const std::vector<NodeIndex>& nodes) {
    return nodes.empty() ? 0 : nodes[random_.below(nodes.size())];
  }

  void add_lasting(std::size_t count) {
    const NodeIndex seed = any_of(lasting_);
    for (; count > 0; --count) lasting_.push_back(start_peer(false, seed));
    await_ready(lasting_);
  }

  void add_crowd() {
    for (std::size_t count = 8 + random_.below(40); count > 0 && crowd_.size() < crowd_max; --count)
      crowd_.push_back(start_peer(true, any_of(lasting_)));
    await_ready(crowd_);
    for (const NodeIndex node : crowd_) {
      if (cluster_.simulation().peer(node).pastry().lasting_leaves().empty())
        findings_.push_back(fmt::format("node {} knows no lasting peer", node));
    }
  }

  void await_ready(const std::vector<NodeIndex>& nodes) {
    const auto is_ready = [this](NodeIndex node) { return cluster_.is_ready(node); };
    for (const MonoTime end = cluster_.now() + 2min; !std::ranges::all_of(nodes, is_ready);) {
      if (cluster_.now() >= end) return findings_.push_back("a new peer does not become ready");
      work_for(10ms);
    }
  }

  void end_peer(NodeIndex node, bool cleanly) {
    if (cleanly) return cluster_.stop(node);
    random_.chance(0.5) ? cluster_.kill(node) : cluster_.kill_and_reset(node);
  }

  // In a small ring, a newcomer is not ready before the previous failure has been detected. In a
  // larger one it may be, and no protocol survives the loss of all copies within that time.
  void pace_kills() {
    const scribe::OverlayConfig& config = cluster_.simulation().overlay_config();
    std::erase_if(kills_, [this](MonoTime at) { return at + detection_time < cluster_.now(); });
    if (lasting_.size() > config.pastry.leaf_set_size &&
        kills_.size() + 1 >= config.scribe.root_replicas)
      work_for(detection_time);
    kills_.push_back(cluster_.now());
  }

  void remove_lasting(bool cleanly) {
    if (!cleanly) pace_kills();
    const NodeIndex node = random_.chance(0.8) ? lasting_.front() : any_of(lasting_);
    std::erase(lasting_, node);
    end_peer(node, cleanly);
  }

  void remove_crowd(double share) {
    const bool cleanly = random_.chance(0.3);
    for (const NodeIndex node : std::exchange(crowd_, {}))
      random_.chance(share) ? end_peer(node, cleanly) : crowd_.push_back(node);
  }

  void replace_one() {
    const bool starts_first = lasting_.size() < 3 || random_.chance(0.5);
    if (starts_first) add_lasting(1);
    remove_lasting(random_.chance(0.5));
    if (!starts_first) add_lasting(1);
  }

  // Many peers start at once, and then as many stop at once.
  void scale_out_and_in() {
    const std::size_t count = 2 + random_.below(24);
    add_lasting(count);
    for (std::size_t i = 0; i < count; ++i) remove_lasting(true);
    work_for(5s);
  }

  // --- Clients ---

  void change(NodeIndex node, std::size_t group) {
    random_.chance(0.3) ? model_.remove(node, group) : model_.define(node, group);
  }

  void change_all() {
    for (std::size_t group = 0; group < model_.size(); ++group) change(any_of(lasting_), group);
    model_.await_calls();
  }

  void work_for(Duration span) {
    for (const MonoTime end = cluster_.now() + span; cluster_.now() < end; cluster_.run_for(10ms)) {
      const NodeIndex node = any_of(crowd_.empty() || random_.chance(0.7) ? lasting_ : crowd_);
      if (!cluster_.serves(node)) continue;
      const std::size_t group = random_.below(model_.size() / 2);
      if (random_.chance(0.05)) change(node, group);
      if (random_.chance(0.1)) model_.join(node, group, {.native = random_.chance(0.7)});
    }
  }

  void judge(FuzzOutcome& outcome) {
    cluster_.run_for(20s);
    const std::size_t missing = model_.missing_copies();
    if (findings_.empty()) findings_ = model_.compare(lasting_.front());
    if (missing != 0) findings_.push_back(fmt::format("{} copies are missing", missing));
    for (const std::string& finding : findings_) {
      outcome.findings.push_back(fmt::format(
          "turnover with {}: {}", kind_names.at(static_cast<std::size_t>(kind_)), finding));
    }
    outcome.group_changes += model_.acknowledged_changes();
    outcome.events += cluster_.simulation().events();
    outcome.virtual_time += cluster_.now().time_since_epoch();
    outcome.trace_hash ^= mix64(cluster_.simulation().trace().hash());
  }

  Random random_;
  const Kind kind_;
  const double extent_;
  PeerCluster cluster_;
  GroupModel model_;
  std::vector<NodeIndex> lasting_;  // the oldest first
  std::vector<NodeIndex> crowd_;
  std::vector<MonoTime> kills_;  // of lasting peers
  Findings findings_;
};

}  // namespace

void run_turnover(const FuzzOptions& options, FuzzOutcome& outcome) {
  TurnoverRun(options).run(outcome);
}

}  // namespace canopy::sim
