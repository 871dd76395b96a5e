#include "sim/fuzz/fuzz_patterns.hpp"

#include <array>

#include <fmt/format.h>

#include <canopy/pattern.hpp>

#include "overlay/pattern/peer.hpp"
#include "sim/engine/simulation.hpp"
#include "sim/topology/plane.hpp"

namespace canopy::sim {
namespace {

using namespace std::chrono_literals;

class PatternRun final : public Observer {
 public:
  PatternRun(const FuzzOptions& options, FuzzOutcome& outcome)
      : outcome_(outcome),
        random_(options.seed * 3 + 1),
        fault_(static_cast<Fault>(options.seed % fault_names.size())) {
    SimulationConfig config;
    config.seed = options.seed;
    config.encode = options.encode;
    config.refusals = random_.chance(0.5);
    config.overlay.pastry.b = 1;  // deep trees
    config.overlay.pastry.leaf_set_size = 8;
    config.overlay.scribe.path_collapse = false;  // reshaping a tree may reorder messages
    const auto nodes = static_cast<NodeIndex>(6 + random_.below(10));
    for (NodeIndex node = 0; node <= nodes; ++node)
      plane_.attach({random_.unit() * 100, random_.unit() * 100});
    simulation_ = std::make_unique<Simulation>(config, plane_);
    simulation_->observe(*this);
    if (options.patterns_only && options.trace) simulation_->trace().write_to(*options.trace);
    while (hosts_.size() < nodes) add_node();
  }

  void run() {
    create_secret();
    use_for(1s, fault_ == Fault::none);
    strike();
    use_for(Duration(1'000'000 + random_.below(12'000'000)), fault_ == Fault::none);
    if (simulation_->state(victim_) == NodeState::hung) simulation_->resume(victim_);
    simulation_->network().heal_all(simulation_->now());
    simulation_->network().set_faults({});
    use_for(1s, fault_ == Fault::none);
    simulation_->run_for(Duration(random_.below(60'000'000)));
    // A daemon keeps trying its seed.
    for (NodeIndex node = 1; fault_ == Fault::partition && node < hosts_.size(); ++node)
      simulation_->peer(node).pastry().meet(simulation_->ref(0));
    simulation_->run_for(90s);
    use_for(1s, true);
    simulation_->run_for(15s);
    judge();
    outcome_.trace_hash ^= simulation_->trace().hash();
    outcome_.events += simulation_->events();
  }

 private:
  enum class Fault { none, root_crashes, peer_crashes, peer_leaves, hang, partition, loss, join };
  static constexpr std::array fault_names{"no failure",     "a crashed root of the table",
                                          "a crashed peer", "a peer that leaves",
                                          "a stopped peer", "a partition",
                                          "lost messages",  "a peer that joins"};
  static constexpr std::array patterns{"a.>", "a.*", "*.x", ">", "b.*.x"};
  static constexpr std::array names{"a.x", "a.y", "a.z.x", "b.x", "b.y.x", "c", "a.secret"};
  static constexpr std::string_view secret = "a.secret";

  struct Sent {
    NodeIndex from = 0;
    std::string name;
    std::uint64_t key = 0;
    bool calm = false;  // no failure has any effect
    bool done = false;
    boost::system::error_code error = {};
    unsigned taken = 0;  // by queue members
  };

  enum class Kind { plain, pattern, member };
  struct Reader final : pattern::Matcher::Subscriber, pattern::Inlets::Member {
    Reader(PatternRun& owner, NodeIndex at, Kind of, std::string text)
        : run(owner), node(at), kind(of), name{std::move(text), "fuzz"} {}

    void activated() override {
      if (--steps_left == 0) first = run.sent_.size();
    }
    void failed(boost::system::error_code) override { left = true; }
    void follow(const Id& group, const wire::GroupName& followed) override {
      const MonoTime began = run.simulation_->now();
      run.scribe(node).join(followed, [this, group, began](boost::system::error_code error) {
        joined_late |= run.simulation_->now() - began > 2s;
        if (!error) groups.insert(group);
        run.hosts_[node]->matcher().on_joined(handle, group, error);
      });
    }
    void unfollow(const Id& group) override { groups.erase(group); }
    void missed(LossCause) override { told = true; }
    pattern::Inlets::Room room() override { return {free}; }
    bool take(const wire::MessageId&, const wire::Batch& batch,
              const interest::Delivery&) override {
      free -= batch.count;
      run.receive(*this, batch);
      return true;
    }

    PatternRun& run;
    NodeIndex node;
    Kind kind;
    wire::GroupName name;
    int steps_left = kind == Kind::pattern ? 2 : 1;
    std::size_t first = SIZE_MAX;  // the first message that it must get
    bool left = false;
    bool told = false;
    // Denied peers on the way to the root can delay its join beyond what publishers wait for.
    bool joined_late = false;
    std::uint32_t free = 0;
    std::uint64_t filter = 0;
    pattern::Matcher::Handle handle = 0;
    std::set<Id> groups;
    std::set<std::size_t> received;
    std::map<NodeIndex, std::size_t> latest;  // by publisher
  };

  static Id id_of(const wire::GroupName& name) { return scribe::group_id(name, Id::bits); }
  scribe::Scribe& scribe(NodeIndex node) { return simulation_->peer(node).scribe(); }
  bool runs(NodeIndex node) const {
    return simulation_->state(node) == NodeState::running && node != gone_ &&
           simulation_->active(node);
  }
  NodeIndex any_node() { return static_cast<NodeIndex>(random_.below(hosts_.size())); }
  void find(const std::string& what) {
    if (outcome_.findings.size() < 10) {
      outcome_.findings.push_back(fmt::format(
          "patterns, with {}: {}", fault_names.at(static_cast<std::size_t>(fault_)), what));
    }
  }

  void add_node() {
    const std::string name = fmt::format("node-{}@{}", hosts_.size(), random_.next());
    const NodeIndex node = simulation_->add_node(name, Id::hash_of(name));
    const auto tell = [this, node](auto is_meant) {
      for (Reader& reader : readers_) reader.told |= reader.node == node && is_meant(reader);
    };
    hosts_.push_back(std::make_unique<pattern::Peer>(
        pattern::Host{simulation_->overlay_config().scribe, simulation_->peer(node).pastry(),
                      scribe(node), simulation_->env(node)},
        std::make_shared<pattern::Index>(),
        pattern::Peer::OnMissed{
            [tell](std::uint64_t id) { tell([&](const Reader& one) { return one.filter == id; }); },
            [tell](const Id& id) {
              tell([&](const Reader& one) { return id_of(one.name) == id; });
            }}));
    node == 0 ? simulation_->found(node) : simulation_->join(node, {0});
    simulation_->run_for(500ms);
  }

  // Only the peers with even numbers may join it.
  void create_secret() {
    auto list = std::make_shared<wire::AccessList>();
    list->join.everybody = false;
    for (NodeIndex node = 0; node < hosts_.size(); node += 2)
      list->join.peers.push_back(simulation_->id(node));
    listed_ = hosts_.size();
    scribe(0).create({std::string(secret), "fuzz"}, wire::GroupMode::ordered, list, nullptr,
                     [this](boost::system::error_code error, const scribe::CreateOutcome&) {
                       if (error) find("cannot create a group: " + error.message());
                     });
    simulation_->run_for(1s);
  }

  void strike() {
    victim_ = any_node();
    for (NodeIndex node = 0; node < hosts_.size(); ++node) {
      if (fault_ == Fault::root_crashes &&
          simulation_->peer(node).pastry().is_root(id_of(pattern::table_group())))
        victim_ = node;
    }
    if (fault_ == Fault::root_crashes || fault_ == Fault::peer_crashes) {
      simulation_->crash(gone_ = victim_);
    } else if (fault_ == Fault::peer_leaves) {
      hosts_[gone_ = victim_]->depart();
      simulation_->depart(victim_);
    } else if (fault_ == Fault::hang) {
      simulation_->hang(victim_);
    } else if (fault_ == Fault::partition) {
      simulation_->network().partition({victim_, any_node()}, Cut::both_ways, simulation_->now(),
                                       0s);
    } else if (fault_ == Fault::loss) {
      simulation_->network().set_faults({.loss = 0.02, .duplication = 0.02});
    } else if (fault_ == Fault::join) {
      add_node();
    }
  }

  void use_for(Duration span, bool calm) {
    for (int step = 0; step < 40; ++step) {
      if (const NodeIndex node = any_node(); runs(node) && random_.chance(0.15)) subscribe(node);
      if (const NodeIndex node = any_node(); runs(node)) publish(node, calm);
      for (Reader& reader : readers_) {
        if (reader.kind != Kind::member || reader.left || !runs(reader.node)) continue;
        reader.free = static_cast<std::uint32_t>(step == 39 ? 100'000 : random_.below(12));
        hosts_[reader.node]->room_changed(reader.filter);
        // The first member stays, so that every later message has one.
        reader.left = &reader != anchor_ && random_.chance(0.02);
        if (reader.left) hosts_[reader.node]->remove_filter(reader.filter);
      }
      simulation_->run_for(span / 40);
    }
  }

  void subscribe(NodeIndex node) {
    const auto kind = static_cast<Kind>(random_.below(3));
    const char* text = kind == Kind::plain ? names.at(random_.below(names.size() - 1))
                                           : patterns.at(random_.below(patterns.size()));
    Reader& reader = readers_.emplace_back(*this, node, kind, text);
    pattern::Peer& host = *hosts_[node];
    const auto activate = [&reader] { reader.activated(); };
    if (kind == Kind::member) {
      if (!anchor_) anchor_ = &reader;
      reader.filter = host.add_filter({.name = reader.name, .queue = "q"}, &reader, activate);
      return;
    }
    if (kind == Kind::pattern) reader.handle = host.matcher().add(reader.name, reader);
    const wire::GroupName group =
        kind == Kind::plain ? reader.name : scribe::filter_group(reader.name);
    scribe(node).join(group, [=, &host, &reader](boost::system::error_code error) {
      if (error) return reader.failed(error);
      reader.groups.insert(id_of(group));
      if (kind == Kind::pattern) reader.filter = host.add_filter({reader.name}, nullptr, activate);
      if (kind == Kind::plain && host.add_member(id_of(group), group, activate)) activate();
    });
  }

  void publish(NodeIndex node, bool calm) {
    const std::size_t first = sent_.size();
    wire::BatchWriter writer;
    for (std::uint64_t left = 1 + random_.below(12); left > 0; --left) {
      const std::string number = std::to_string(sent_.size());
      const Sent& sent = sent_.emplace_back(Sent{node, names.at(random_.below(names.size())),
                                                 random_.below(2) * random_.below(5), calm});
      wire::NamedEntry{sent.key, sent.name, number}.append_to(writer);
    }
    const wire::Batch batch = writer.finish();
    const auto done = [this, first](const scribe::PublishOutcome& outcome) {
      for (std::size_t index = 0; index < outcome.count; ++index) {
        Sent& sent = sent_.at(first + outcome.offset + index);
        if (std::exchange(sent.done, true)) find("a publish completed twice");
        sent.error = outcome.error;
      }
    };
    hosts_[node]->publish({"", "fuzz"}, 0,
                          random_.chance(0.2) ? wire::AckMode::members : wire::AckMode::root,
                          batch.body, done, {.count = batch.count});
  }

  bool wants(const Reader& reader, const Sent& sent) const {
    return pattern_matches(reader.name.name, sent.name) &&
           (sent.name != secret || (reader.node % 2 == 0 && reader.node < listed_));
  }

  void receive(Reader& reader, const wire::Batch& batch, bool named = true) {
    for (wire::BatchReader entries(batch.body.view(), batch.count); !entries.done();) {
      const std::string_view bytes = entries.next();
      const std::size_t number =
          std::stoul(std::string(named ? wire::NamedEntry::parse(bytes).content : bytes));
      Sent& sent = sent_.at(number);
      ++outcome_.pattern_deliveries;
      const auto fail = [&](const char* what) {
        find(fmt::format("'{}' at node {} got message {} to '{}' {}", reader.name.name, reader.node,
                         number, sent.name, what));
      };
      // The smaller side of a partition may not know the group at all.
      if (!wants(reader, sent) && (sent.calm || fault_ != Fault::partition))
        fail("without a right");
      if (!reader.received.insert(number).second && sent.calm) fail("twice");
      if (reader.kind == Kind::member) ++sent.taken;
      const bool is_orderly = reader.kind == Kind::pattern && reader.node != gone_ &&
                              (fault_ == Fault::peer_leaves || fault_ == Fault::join);
      if (!(sent.calm || is_orderly) || number < reader.first || sent.name == secret) continue;
      // Members come and go, and a key that moves may lose its order.
      if (reader.kind == Kind::member) continue;
      std::size_t& latest = reader.latest[sent.from];
      if (std::exchange(latest, std::max(latest, number)) > number) fail("out of order");
    }
  }

  void judge() {
    for (std::size_t number = 0; number < sent_.size(); ++number) {
      const Sent& sent = sent_[number];
      const std::string what =
          fmt::format("message {} from node {} to '{}'", number, sent.from, sent.name);
      if (!sent.done && sent.from != gone_) find(what + " never completed");
      if (sent.calm && sent.error && sent.error != errc::no_such_group)
        find(what + " failed: " + sent.error.message());
      if (sent.calm && sent.taken > 1) find(what + " was taken twice");
      for (const Reader& reader : readers_) {
        if (reader.left || reader.node == gone_ || number < reader.first || !wants(reader, sent))
          continue;
        const bool has =
            reader.kind == Kind::member ? sent.taken != 0 : reader.received.contains(number);
        const bool excused = (!sent.calm && (reader.told || sent.error || !sent.done)) ||
                             (sent.name == secret && reader.joined_late && reader.told);
        if (!has && !excused)
          find(fmt::format("{} did not reach '{}' (kind {}) at node {}", what, reader.name.name,
                           static_cast<int>(reader.kind), reader.node));
      }
    }
    for (const Reader& reader : readers_) {
      if (reader.told && !reader.joined_late && fault_ == Fault::none) find("a loss was reported");
      if (reader.first == SIZE_MAX && !reader.left && reader.node != gone_)
        find("a join never ended");
    }
    for (NodeIndex node = 0; node < hosts_.size(); ++node)
      if (node != gone_ && hosts_[node]->counters().bypassed != 0) find("a table is not in use");
  }

  // --- Observer ---

  void activated(NodeIndex node) override { hosts_[node]->start(); }
  void tick(NodeIndex node) override { hosts_[node]->tick(); }
  void unreachable(NodeIndex node, PeerRef peer) override { hosts_[node]->unreachable(peer); }
  bool ready_to_publish(NodeIndex node, const Id& group, const wire::GroupName& name) override {
    return hosts_[node]->ready_to_publish(group, name);
  }
  void root_state_changed(NodeIndex node, const Id& group) override {
    hosts_[node]->root_state_changed(group);
  }
  void interest_data(NodeIndex node, PeerRef from, const wire::InterestData& data) override {
    hosts_[node]->on_data(from, data);
  }
  void detached(NodeIndex node, const Id& group, boost::system::error_code reason) override {
    hosts_[node]->on_detached(group, reason);
  }
  void gap(NodeIndex node, const Id& group, const scribe::Missed&) override {
    lost(node, group, 0, LossCause::unknown);
  }
  void lost(NodeIndex node, const Id& group, std::uint64_t, LossCause cause) override {
    hosts_[node]->on_lost(group, cause);
    for (Reader& reader : readers_)
      reader.told |= reader.node == node && reader.groups.contains(group);
  }
  bool consumes(NodeIndex node, const wire::Multicast& message) override {
    if (hosts_[node]->on_multicast(message)) return true;
    for (Reader& reader : readers_) {
      if (reader.node != node || !reader.groups.contains(message.group)) continue;
      if (message.group == id_of(scribe::filter_group(reader.name))) {
        const wire::Batch allowed = hosts_[node]->receive(message, reader.name.creator);
        reader.told |= allowed.count != message.count;
        receive(reader, allowed);
      } else if (reader.kind == Kind::plain || !message.in_filters) {
        if (reader.kind == Kind::pattern)
          hosts_[node]->matcher().on_message(reader.handle, message.group);
        receive(reader, {message.body, message.count}, false);
      }
    }
    return true;
  }

  FuzzOutcome& outcome_;
  Random random_;
  const Fault fault_;
  Plane plane_;
  std::unique_ptr<Simulation> simulation_;
  std::vector<std::unique_ptr<pattern::Peer>> hosts_;
  std::deque<Reader> readers_;
  const Reader* anchor_ = nullptr;
  std::vector<Sent> sent_;
  std::size_t listed_ = 0;  // peers that existed when the access list was made
  NodeIndex victim_ = 0;
  NodeIndex gone_ = no_node;
};

}  // namespace

void run_patterns(const FuzzOptions& options, FuzzOutcome& outcome) {
  PatternRun(options, outcome).run();
}

}  // namespace canopy::sim
