// A cluster of whole peers with their clients, in virtual time. The fuzzer and the tests of
// guarantees drive it. It records what the clients do and see in a ClientHistory, and in the
// simulation's trace.
//
// It stands in for the daemon's bootstrap: once a second, a peer calls the neighbours that it has
// lost, and one that is still joining tries another seed. A peer that has stopped no longer
// counts as missing once it has said goodbye, a lasting peer is added, or five minutes have passed.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include <canopy/publish.hpp>
#include <canopy/request.hpp>

#include "base/promise.hpp"
#include "overlay/peer/common/batch_outcome.hpp"
#include "overlay/wire/batch.hpp"
#include "sim/check/client_history.hpp"
#include "sim/engine/simulation.hpp"
#include "sim/topology/plane.hpp"

namespace canopy::interest {
class Index;
}

namespace canopy::peer {
class Peer;
}

namespace canopy::sim {

class MemoryLogs;
class PeerProcess;
struct PeerDisk;
class VirtualSubscriber;

struct PeerSetup {
  Point place = {};  // a unit is 100 microseconds
  bool gateway = false;
  std::optional<Id> id = {};
  std::string zone = {};
  NodeIndex seed = 0;  // it joins through this peer, or the next one that it can reach
  bool transient = false;
};

// How a subscriber joins and reads.
struct SubscriberSetup {
  std::string queue_group = {};
  std::size_t queue_messages_max = 65'536;
  FlowPolicy flow = FlowPolicy::automatic;
  std::size_t requests = 0;  // that it takes at a time; it replies after its pause
  bool replays = false;      // from the earliest message of a log
  bool resumes = false;      // it may, and so takes no to-one messages
  bool presence = false;
  std::size_t batch = 1024;  // events for each receive
  Duration pause = {};       // after each receive
  bool native = true;        // otherwise it is a NATS client, which takes a route
  bool last = false;
  bool direct = false;
  std::string token = {};
  bool until_end = false;
  bool has_cursor = true;  // otherwise it resumes only by its position
};

struct SendSetup {
  SendKind kind = SendKind::publish;
  std::size_t bytes = 0;  // to which each payload is padded
  Ack ack = Ack::root;
  std::string key = {};
  bool waits = true;  // for a member that has room
  std::chrono::milliseconds within{0};
  bool cancels = false;      // a request, right after sending it
  std::string id = {};       // the publish id of the first message
  std::uint64_t sender = 0;  // those above 1 are unhurried
  std::string token = {};    // not for requests
  bool expects_reply = false;
  std::size_t client = 0;  // as in SentRecord
};

// What a sender hands to its peer or its client.
struct OutgoingBatch {
  GroupName group;
  PublishOptions options;
  wire::Batch batch;
  bool named = false;
  node::BatchObserverRef done;
};

struct OutgoingRequest {
  GroupName group;
  Payload payload;
  RequestOptions options;
  std::shared_ptr<Promise<RequestResult>> done;
};

class PeerCluster {
 public:
  explicit PeerCluster(const SimulationConfig& config);
  virtual ~PeerCluster();
  PeerCluster(const PeerCluster&) = delete;
  PeerCluster& operator=(const PeerCluster&) = delete;

  // --- Peers and faults ---

  // The first peer founds the ring. The others are members once they have had time to join.
  NodeIndex add_peer(const PeerSetup& setup = {});
  void kill(NodeIndex node);
  // The other peers notice it at once, as they do when a host closes a dead process's sockets.
  void kill_and_reset(NodeIndex node);
  void stop(NodeIndex node);  // in an orderly way, which takes time
  void restart(NodeIndex node);
  void pause(NodeIndex node, Duration span);
  void cut(const std::vector<NodeIndex>& side, Duration span);
  // Cuts every peer off from every other, as the restart of a switch does.
  void cut_all(Duration span);
  // A cut that loses nothing, as with TCP. Each link resumes within a second of its end.
  void stall(const std::vector<NodeIndex>& side, Duration span);
  // What is sent to the node meanwhile arrives afterwards.
  void stall_links_to(NodeIndex node, Duration span);
  void degrade_links(const LinkFaults& faults, Duration span);

  NodeIndex size() const { return static_cast<NodeIndex>(simulation_.size()); }
  // Whether clients can use it: it is in the ring, and neither paused nor stopping.
  bool serves(NodeIndex node) const;
  // It serves, and has received its copies of the groups' states.
  bool is_ready(NodeIndex node) const;
  // Whether `to` is another peer that serves, and the link to it works.
  bool reaches(NodeIndex from, NodeIndex to);
  peer::Peer& peer(NodeIndex node);
  MemoryLogs& logs(NodeIndex gateway) { return *logs_.at(gateway); }
  bool uses_interest_table(NodeIndex node) const;
  std::uint64_t interest_counter(NodeIndex node, std::string_view name) const;
  static wire::GroupName full_name(const std::string& name) { return {name, "sim"}; }
  static Id id_of(const std::string& name);
  // The serving peer that is closest to the group.
  NodeIndex root_of(const Id& group) const;

  // --- Clients. Their node must serve. ---

  // These three run the simulation until the call has completed.
  boost::system::error_code create(NodeIndex node, const std::string& name,
                                   const GroupRecord& group);
  boost::system::error_code remove(NodeIndex node, const std::string& name);
  boost::system::error_code forbid_publishing(NodeIndex node, const std::string& name);
  // The name may be a pattern. The subscriber lives as long as the cluster.
  VirtualSubscriber& subscribe(NodeIndex node, const std::string& name,
                               const SubscriberSetup& setup = {});
  // Sends one message to each name, as one batch unless they are requests. Only publishes may have
  // different names.
  void send(NodeIndex node, const std::vector<std::string>& names, const SendSetup& setup = {});

  // These two record the messages of a sender that uses the peer which `node` returns.
  using SenderNode = std::function<NodeIndex()>;
  OutgoingBatch record_batch(const SenderNode& node, const std::vector<std::string>& names,
                             const SendSetup& setup);
  OutgoingRequest record_request(const SenderNode& node, const std::string& name,
                                 const SendSetup& setup);

  // --- Time and results ---

  MonoTime now() const { return simulation_.now(); }
  void after(Duration delay, std::function<void()> task);
  void run_for(Duration span);
  Simulation& simulation() { return simulation_; }
  const ClientHistory& history() const { return history_; }

 protected:
  // --- For a cluster whose peers are parts of daemons ---

  // The index of a process that is starting.
  virtual std::shared_ptr<interest::Index> make_index(NodeIndex node);
  // The peer has been told to stop, and leaves the ring when `depart` is called.
  virtual void prepare_departure(NodeIndex /*node*/, const std::function<void()>& depart) {
    depart();
  }
  // The peer still exists, but nothing that it does reaches the network any more.
  virtual void on_process_end(NodeIndex /*node*/) {}
  // Follows each event and task, and precedes the first of a run_for().
  virtual void after_event() {}

  // Null while the peer is stopped.
  PeerProcess* process(NodeIndex node) { return processes_[node]; }
  bool is_stopping(NodeIndex node) const { return stopping_.contains(node); }
  void kill_all();

  ClientHistory history_;

 private:
  friend class RecordedSubscriber;
  friend class VirtualSubscriber;

  SimulationConfig with_whole_peers(SimulationConfig config);
  void process_ended(NodeIndex node);
  void forget(NodeIndex node);
  void forget_failed(NodeIndex node);
  void enter_ring(NodeIndex node, NodeIndex seed);
  NodeIndex seed_for(NodeIndex node, NodeIndex first);
  void mend_ring();
  void note_fault(FaultKind kind, const std::vector<NodeIndex>& nodes, Duration span = {});
  // Returns the other side.
  std::vector<NodeIndex> note_cut(const std::vector<NodeIndex>& side, Duration span);
  void trace(NodeIndex node, const std::string& event, std::size_t number);
  boost::system::error_code await(const std::optional<boost::system::error_code>& result);
  std::size_t record_sent(NodeIndex node, const std::string& name, const SendSetup& setup);
  void request(NodeIndex node, const std::string& name, const SendSetup& setup);
  SentRecord& complete(std::size_t number, NodeIndex node, boost::system::error_code error);

  const std::uint64_t seed_;
  std::uint64_t work_lost_before_ = 0;                   // by processes that have ended
  std::map<NodeIndex, std::set<NodeIndex>> neighbours_;  // all that each has had
  std::map<std::pair<NodeIndex, NodeIndex>, MonoTime> stalled_until_;
  std::set<NodeIndex> stopping_;
  Plane plane_;
  std::multimap<MonoTime, std::function<void()>> tasks_;
  std::map<NodeIndex, std::unique_ptr<MemoryLogs>> logs_;
  std::map<NodeIndex, std::unique_ptr<PeerDisk>> disks_;
  std::vector<PeerProcess*> processes_;  // by node; null while it is stopped
  std::vector<std::unique_ptr<VirtualSubscriber>> subscribers_;
  Simulation simulation_;
};

}  // namespace canopy::sim
