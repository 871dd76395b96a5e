#include "sim/cluster/peer_cluster.hpp"

#include <fmt/format.h>

#include "overlay/delivery/counter_lookup.hpp"
#include "overlay/wire/named_batch.hpp"
#include "sim/cluster/memory_logs.hpp"
#include "sim/cluster/peer_process.hpp"
#include "sim/cluster/virtual_subscriber.hpp"

namespace canopy::sim {

using namespace std::chrono_literals;

namespace {

std::string numbered_payload(std::size_t number, std::size_t bytes) {
  std::string payload = std::to_string(number);
  payload.resize(std::max(bytes, payload.size()), ' ');
  return payload;
}

// A peer is named after its node.
NodeIndex node_named(const PeerInfo& peer) { return static_cast<NodeIndex>(std::stoul(peer.name)); }

// For the batch whose first message is `sent[first]`.
class RecordingObserver final : public node::BatchObserver {
 public:
  RecordingObserver(std::vector<SentRecord>& sent, std::size_t first, node::BatchCompletion done)
      : sent_(sent), first_(first), done_(std::move(done)) {}

  void report(node::BatchOutcome&& outcome) override {
    outcome.fill_root();
    done_(std::move(outcome));
  }
  void on_unconfirmed(std::uint32_t offset, std::uint32_t count) override {
    for (SentRecord& sent : std::span(sent_).subspan(first_ + offset, count))
      sent.may_repeat = true;
  }

 private:
  std::vector<SentRecord>& sent_;
  const std::size_t first_;
  const node::BatchCompletion done_;
};

std::uint64_t work_lost_by(PeerProcess& process) {
  return counter_of(process.peer().interest(), "work.discarded") +
         counter_of(process.peer().interest(), "work.unassigned");
}

}  // namespace

PeerCluster::PeerCluster(const SimulationConfig& config)
    : seed_(config.seed), simulation_(with_whole_peers(config), plane_) {
  const scribe::Config& trees = config.overlay.scribe;
  history_.trees_keep_shape = !trees.path_collapse && trees.relay != RelayPolicy::always;
  history_.diverts_routes = trees.relay == RelayPolicy::always;
  mend_ring();
}

PeerCluster::~PeerCluster() { kill_all(); }

// Subscribers record their end, which needs the simulation whole but is no part of its trace.
void PeerCluster::kill_all() {
  simulation_.trace() = Trace(Id::bits);
  for (NodeIndex node = 0; node < size(); ++node)
    if (processes_[node]) kill(node);
}

// --- Peers and faults ---

SimulationConfig PeerCluster::with_whole_peers(SimulationConfig config) {
  config.make_process = [this](VirtualNode& host) -> std::unique_ptr<Process> {
    const NodeIndex node = host.index();
    NodeOptions options{.name = std::to_string(node)};
    options.cluster = full_name({}).creator;
    options.flow = simulation_.overlay_config().scribe.flow;
    if (!disks_[node] || !simulation_.overlay_config().scribe.keeps_states)
      disks_[node] = std::make_unique<PeerDisk>();
    auto process = std::make_unique<PeerProcess>(
        host, simulation_.ref(node), simulation_.overlay_config(), options, *disks_[node],
        make_index(node), [this, node] { process_ended(node); });
    processes_[node] = process.get();
    for (const auto& [owner, disk] : disks_) disk->ended.erase(simulation_.id(node));
    return process;
  };
  return config;
}

std::shared_ptr<interest::Index> PeerCluster::make_index(NodeIndex /*node*/) {
  return std::make_shared<interest::Index>();
}

void PeerCluster::process_ended(NodeIndex node) {
  on_process_end(node);
  stopping_.erase(node);
  work_lost_before_ += work_lost_by(*std::exchange(processes_[node], nullptr));
  for (const auto& [owner, disk] : disks_) disk->ended.insert(simulation_.id(node));
  for (FaultRecord& fault : history_.faults)
    if (fault.until == never && fault.nodes.front() == node) fault.until = now();
}

void PeerCluster::forget(NodeIndex node) {
  for (const auto& [owner, disk] : disks_) disk->neighbours.erase(simulation_.id(node));
}

// Like `canopy ring --forget`, this has an effect only once the peers have noticed the failure.
void PeerCluster::forget_failed(NodeIndex node) {
  const PeerRef failed = simulation_.ref(node);
  forget(node);
  for (int second = 0; second < 10; ++second) {
    after(second * 1s, [=, this] {
      for (PeerProcess* process : processes_)
        if (process && simulation_.ref(node) == failed)
          process->peer().name_sync().forget(std::to_string(node));
    });
  }
}

NodeIndex PeerCluster::add_peer(const PeerSetup& setup) {
  for (NodeIndex other = 0; other < size() && !setup.transient; ++other)
    if (simulation_.stopped(other)) forget_failed(other);
  const NodeIndex node = plane_.attach(setup.place);
  processes_.emplace_back();
  if (setup.gateway) {
    logs_[node] = std::make_unique<MemoryLogs>();
    history_.gateways.insert(node);
  }
  const Id id = setup.id.value_or(Id::hash_of(fmt::format("{}@{}", node, seed_)));
  simulation_.add_node(std::to_string(node), id, setup.zone, setup.transient ? role::transient : 0);
  enter_ring(node, setup.seed);
  return node;
}

void PeerCluster::enter_ring(NodeIndex node, NodeIndex seed) {
  trace(node, "start", node);
  if (!subscribers_.empty()) note_fault(FaultKind::start, {node});
  if (logs_.contains(node)) processes_[node]->store_logs(*logs_[node]);
  const bool is_alone = std::ranges::count(processes_, nullptr) + 1 == std::ssize(processes_);
  if (size() == 1) processes_[node]->peer().name_sync().created_cluster();
  is_alone ? simulation_.found(node) : simulation_.join(node, {seed_for(node, seed)});
  processes_[node]->peer().after_input();
}

bool PeerCluster::reaches(NodeIndex from, NodeIndex to) {
  const auto stalled = stalled_until_.find({from, to});
  if (stalled != stalled_until_.end() && now() < stalled->second) return false;
  return from != to && serves(to) && !simulation_.network().cut(from, to, now());
}

NodeIndex PeerCluster::seed_for(NodeIndex node, NodeIndex first) {
  for (NodeIndex step = 0; step < size(); ++step)
    if (reaches(node, (first + step) % size())) return (first + step) % size();
  return (node + 1) % size();
}

void PeerCluster::mend_ring() {
  for (NodeIndex node = 0; node < size(); ++node) {
    if (simulation_.state(node) != NodeState::running) continue;
    peer::Peer& peer = processes_[node]->peer();
    if (peer.state() == canopy::NodeState::joining)
      simulation_.add_contact(node, seed_for(node, 0));
    const pastry::LeafSet& leaves = peer.pastry().leaf_set();
    for (const pastry::Leaf& leaf : leaves.all())
      neighbours_[node].insert(simulation_.node_of(leaf.peer));
    for (const pastry::Leaf& leaf : peer.pastry().lasting_leaves().all()) {
      const NodeIndex other = simulation_.node_of(leaf.peer);
      if (serves(other)) disks_[node]->neighbours.insert(simulation_.id(other));
    }
    for (const NodeIndex other : neighbours_[node]) {
      if (!leaves.contains(simulation_.ref(other)) && leaves.would_take(simulation_.id(other)) &&
          serves(node) && reaches(node, other))
        peer.pastry().meet(simulation_.ref(other));
    }
    peer.after_input();
  }
  after(1s, [this] { mend_ring(); });
}

void PeerCluster::note_fault(FaultKind kind, const std::vector<NodeIndex>& nodes, Duration span) {
  history_.faults.push_back({kind, nodes, now(), kind == FaultKind::stop ? never : now() + span});
  if (kind != FaultKind::kill && kind != FaultKind::stop) return;
  for (const auto& subscriber : subscribers_)
    if (subscriber->record().node == nodes.front()) subscriber->lose_peer(kind == FaultKind::kill);
}

void PeerCluster::kill(NodeIndex node) {
  note_fault(FaultKind::kill, {node});
  stopping_.erase(node);
  simulation_.crash(node);
  after(5min, [this, node, killed = simulation_.ref(node)] {
    if (simulation_.ref(node) == killed) forget_failed(node);
  });
}

void PeerCluster::kill_and_reset(NodeIndex node) {
  const PeerRef killed = simulation_.ref(node);
  kill(node);
  for (NodeIndex other = 0; other < size(); ++other) {
    if (serves(other)) processes_[other]->peer().unreachable(killed);
  }
}

void PeerCluster::stop(NodeIndex node) {
  note_fault(FaultKind::stop, {node});
  stopping_.insert(node);
  prepare_departure(node, [this, node] {
    forget(node);
    simulation_.depart(node);
  });
}

void PeerCluster::restart(NodeIndex node) {
  simulation_.restart(node);
  enter_ring(node, 0);
}

void PeerCluster::pause(NodeIndex node, Duration span) {
  note_fault(FaultKind::pause, {node}, span);
  simulation_.hang(node);
  after(span, [this, node] {
    if (simulation_.state(node) == NodeState::hung) simulation_.resume(node);
  });
}

std::vector<NodeIndex> PeerCluster::note_cut(const std::vector<NodeIndex>& side, Duration span) {
  note_fault(FaultKind::cut, side, span);
  std::vector<NodeIndex> others;
  for (NodeIndex node = 0; node < size(); ++node)
    if (std::ranges::count(side, node) == 0 && !simulation_.stopped(node)) others.push_back(node);
  note_fault(FaultKind::cut, others, span);
  return others;
}

void PeerCluster::cut(const std::vector<NodeIndex>& side, Duration span) {
  note_cut(side, span);
  Network& network = simulation_.network();
  network.heal(network.partition(side, Cut::both_ways, now(), span), now());
}

void PeerCluster::cut_all(Duration span) {
  for (NodeIndex node = 0; node < size(); ++node) cut({node}, span);
}

void PeerCluster::stall(const std::vector<NodeIndex>& side, Duration span) {
  Network& network = simulation_.network();
  for (const NodeIndex other : note_cut(side, span + 1s)) {
    for (const NodeIndex node : side) {
      for (const auto& link : {std::pair(node, other), std::pair(other, node)}) {
        stalled_until_[link] = now() + span + network.random().jittered(500ms, 0.99);
        network.clog(link.first, link.second, stalled_until_[link]);
      }
    }
  }
}

void PeerCluster::stall_links_to(NodeIndex node, Duration span) {
  note_fault(FaultKind::bad_links, {node}, span);
  simulation_.network().clog(no_node, node, now() + span);
}

void PeerCluster::degrade_links(const LinkFaults& faults, Duration span) {
  note_fault(FaultKind::bad_links, {}, span);
  simulation_.network().set_faults(faults);
  after(span, [this] { simulation_.network().set_faults({}); });
}

bool PeerCluster::serves(NodeIndex node) const {
  return simulation_.state(node) == NodeState::running && !is_stopping(node) &&
         processes_[node]->peer().state() == canopy::NodeState::active;
}

bool PeerCluster::is_ready(NodeIndex node) const {
  if (!serves(node)) return false;
  peer::Peer& peer = processes_[node]->peer();
  return peer.scribe().has_caught_up() && !peer.name_sync().is_catching_up();
}

peer::Peer& PeerCluster::peer(NodeIndex node) { return processes_[node]->peer(); }

bool PeerCluster::uses_interest_table(NodeIndex node) const {
  return processes_[node]->peer().interest().is_table_usable();
}

std::uint64_t PeerCluster::interest_counter(NodeIndex node, std::string_view name) const {
  return counter_of(processes_[node]->peer().interest(), name);
}

Id PeerCluster::id_of(const std::string& name) {
  return scribe::group_id(full_name(name), Id::bits);
}

NodeIndex PeerCluster::root_of(const Id& group) const {
  NodeIndex best = 0;
  for (NodeIndex node = 0; node < size(); ++node) {
    if (serves(node) &&
        (!serves(best) || closer_to(group, simulation_.id(node), simulation_.id(best))))
      best = node;
  }
  return best;
}

// --- Clients ---

boost::system::error_code PeerCluster::create(NodeIndex node, const std::string& name,
                                              const GroupRecord& group) {
  CreateOptions options{.mode = group.mode, .retention = {.bytes = group.bytes_max}};
  if (group.waits_for_nobody) options.flow = FlowPolicy::drop;
  options.access.join.everybody = group.admitted.empty();
  for (const NodeIndex admitted : group.admitted)
    options.access.join.peers.push_back(node::to_key(simulation_.id(admitted)));
  if (!group.subjects.empty()) options.subjects = {group.subjects};
  std::optional<boost::system::error_code> result;
  processes_[node]->peer().admin().create(
      {name, {}}, options,
      promise_to<CreateResult>([&](auto error, const CreateResult&) { result = error; }));
  if (!await(result) || *result == errc::unconfirmed)
    (history_.groups[name] = group).created_at = now();
  return *result;
}

boost::system::error_code PeerCluster::remove(NodeIndex node, const std::string& name) {
  std::optional<boost::system::error_code> result;
  processes_[node]->peer().admin().delete_group({name, {}}, {},
                                                promise_to<>([&](auto error) { result = error; }));
  return await(result);
}

boost::system::error_code PeerCluster::forbid_publishing(NodeIndex node, const std::string& name) {
  std::optional<boost::system::error_code> result;
  node::GroupAdmin& admin = processes_[node]->peer().admin();
  GroupDefinition group;
  const auto keep = [&](auto error, const GroupDefinition& found) {
    result = error;
    group = found;
  };
  admin.access({name, {}}, promise_to<GroupDefinition>(keep));
  if (await(result)) return *result;
  result.reset();
  AccessList list = group.access.value_or(AccessList{});
  list.publish.everybody = false;
  admin.set_access({name, {}}, group.access_version, list, {}, promise_to<GroupDefinition>(keep));
  return await(result);
}

boost::system::error_code PeerCluster::await(
    const std::optional<boost::system::error_code>& result) {
  for (const MonoTime end = now() + 5min; !result; run_for(10ms)) CANOPY_ASSERT(now() < end);
  return *result;
}

VirtualSubscriber& PeerCluster::subscribe(NodeIndex node, const std::string& name,
                                          const SubscriberSetup& setup) {
  return *subscribers_.emplace_back(std::make_unique<VirtualSubscriber>(*this, node, name, setup));
}

void PeerCluster::send(NodeIndex node, const std::vector<std::string>& names,
                       const SendSetup& setup) {
  if (setup.kind >= SendKind::request) {
    for (const std::string& name : names) request(node, name, setup);
    return;
  }
  const auto [group, options, batch, named, done] =
      record_batch([node] { return node; }, names, setup);
  node::Messaging& messaging = processes_[node]->peer().messaging();
  if (setup.kind == SendKind::to_one)
    return messaging.anycast(group, batch, 0, options, setup.waits, done);
  const auto labels = setup.id.empty() ? nullptr : std::make_shared<wire::LogLabels>();
  if (labels) labels->set_id(0, wire::hash_publish_id(setup.id));
  messaging.publish(group, batch, 0, options, done, named, labels);
}

void PeerCluster::request(NodeIndex node, const std::string& name, const SendSetup& setup) {
  const auto [group, payload, options, done] = record_request([node] { return node; }, name, setup);
  const auto id = std::make_shared<wire::MessageId>();
  node::Messaging& messaging = processes_[node]->peer().messaging();
  messaging.request(group, payload, options, id, done);
  if (!setup.cancels) return;
  done->fail(errc::cancelled);
  messaging.cancel_request(*id);
}

std::size_t PeerCluster::record_sent(NodeIndex node, const std::string& name,
                                     const SendSetup& setup) {
  const std::size_t number = history_.sent.size();
  history_.sent.push_back(
      {setup.kind, node, name, now(), setup.waits, setup.sender, setup.token, setup.client});
  trace(node, "client:sends:" + name, number);
  return number;
}

OutgoingBatch PeerCluster::record_batch(const SenderNode& node,
                                        const std::vector<std::string>& names,
                                        const SendSetup& setup) {
  const std::size_t first = history_.sent.size();
  const bool named = std::ranges::count(names, names.front()) != std::ssize(names);
  wire::BatchWriter writer;
  for (const std::string& name : names) {
    const std::string payload = numbered_payload(record_sent(node(), name, setup), setup.bytes);
    const std::size_t bytes = wire::encoded_size({}, payload, payload.size()).value();
    const wire::NamedEntry entry{interest::hash_key(setup.key), name, {}};
    CANOPY_ASSERT(writer.has_room_for(entry.size() + bytes));
    wire::write_content(named ? entry.append_to(writer, bytes) : writer.append(bytes), {}, payload);
  }
  const auto done = [this, first, node](const node::BatchOutcome& outcome) {
    for (std::uint32_t index = 0; index < outcome.count; ++index) {
      SentRecord& sent = complete(first + outcome.offset + index, node(), outcome.error);
      sent.says_no_subscribers = outcome.first.no_subscribers;
      sent.members = outcome.first.members_reached.value_or(0);
      if (outcome.first.persisted) sent.stored_at = outcome.first.position + index;
      if (outcome.first.root) sent.answered_by = {node_named(*outcome.first.root)};
    }
  };
  const PublishOptions options{.ack = setup.ack,
                               .members_time = setup.within,
                               .token = setup.token,
                               .key = setup.key,
                               .sender = setup.sender,
                               .expects_reply = setup.expects_reply,
                               .unhurried = setup.sender > 1};
  return {{named ? "" : names.front(), {}},
          options,
          writer.finish(),
          named,
          std::make_shared<RecordingObserver>(history_.sent, first, done)};
}

OutgoingRequest PeerCluster::record_request(const SenderNode& node, const std::string& name,
                                            const SendSetup& setup) {
  const std::size_t number = record_sent(node(), name, setup);
  const std::string payload = numbered_payload(number, setup.bytes);
  const auto done = promise_to<RequestResult>([=, this](auto error, const RequestResult& result) {
    SentRecord& sent = complete(number, node(), error);
    for (const Reply& reply : result.replies) {
      CANOPY_ASSERT(reply.payload.view() == payload);
      sent.answered_by.push_back(node_named(reply.peer));
    }
  });
  const Audience to = setup.kind == SendKind::request ? Audience::one : Audience::all;
  return {{name, {}},
          Payload(payload),
          {.to = to, .within = setup.within, .wait_for_member = setup.waits},
          done};
}

SentRecord& PeerCluster::complete(std::size_t number, NodeIndex node,
                                  boost::system::error_code error) {
  SentRecord& sent = history_.sent.at(number);
  sent.node = node;
  ++sent.completions;
  sent.completed_at = now();
  sent.error = error;
  trace(sent.node, error ? "client:failed:" + std::to_string(error.value()) : "client:acknowledged",
        number);
  return sent;
}

// --- Time and results ---

void PeerCluster::trace(NodeIndex node, const std::string& event, std::size_t number) {
  const Id& id = simulation_.id(node);
  simulation_.trace().add(now(), id, id, EventType(event), number);
}

void PeerCluster::after(Duration delay, std::function<void()> task) {
  tasks_.emplace(now() + delay, std::move(task));
}

// There is always a task, because mend_ring() renews its own.
void PeerCluster::run_for(Duration span) {
  for (const MonoTime end = now() + span;;) {
    after_event();
    const MonoTime next = std::min(end, tasks_.begin()->first);
    if (simulation_.step(next)) continue;
    simulation_.run_until(next);
    if (tasks_.begin()->first > end) break;
    tasks_.extract(tasks_.begin()).mapped()();
  }
  history_.work_counted_lost = work_lost_before_;
  for (PeerProcess* process : processes_)
    if (process) history_.work_counted_lost += work_lost_by(*process);
}

}  // namespace canopy::sim
