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

#include "sim/check/client_history.hpp"
#include "sim/engine/simulation.hpp"
#include "sim/topology/plane.hpp"

namespace canopy::peer {
class Peer;
}

namespace canopy::sim {

class MemoryLogs;
class PeerProcess;
struct PeerDisk;
class VirtualSubscriber;
struct PeerDisk;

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
  bool positions = true;
  bool last = false;
  bool direct = false;
  std::string token = {};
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
};

class PeerCluster {
 public:
  explicit PeerCluster(const SimulationConfig& config);
  ~PeerCluster();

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

  // --- Time and results ---

  MonoTime now() const { return simulation_.now(); }
  void after(Duration delay, std::function<void()> task);
  void run_for(Duration span);
  Simulation& simulation() { return simulation_; }
  const ClientHistory& history() const { return history_; }

 private:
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
  void request(std::size_t number, const SendSetup& setup);
  SentRecord& complete(std::size_t number, boost::system::error_code error);

  const std::uint64_t seed_;
  ClientHistory history_;
  std::uint64_t work_lost_before_ = 0;                   // by processes that have ended
  std::map<NodeIndex, std::set<NodeIndex>> neighbours_;  // all that each has had
  std::map<std::pair<NodeIndex, NodeIndex>, MonoTime> stalled_until_;
  Plane plane_;
  std::multimap<MonoTime, std::function<void()>> tasks_;
  std::map<NodeIndex, std::unique_ptr<MemoryLogs>> logs_;
  std::map<NodeIndex, std::unique_ptr<PeerDisk>> disks_;
  std::vector<PeerProcess*> processes_;  // by node; null while it is stopped
  std::vector<std::unique_ptr<VirtualSubscriber>> subscribers_;
  Simulation simulation_;
};

}  // namespace canopy::sim
