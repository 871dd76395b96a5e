// Decides which other peers enter and leave this node's leaf set, routing table and neighbourhood
// set. Not thread-safe.
#pragma once

#include "overlay/pastry/activation.hpp"
#include "overlay/pastry/lasting_leaves.hpp"
#include "overlay/pastry/meeting.hpp"
#include "overlay/pastry/table_repair.hpp"

namespace canopy::pastry {

// Why a peer is dropped.
enum class Loss : std::uint8_t {
  failed,     // It has not answered its probes. It may be alive, and may still hold a lease.
  goodbye,    // It has announced its departure.
  replaced,   // A later incarnation with its id has appeared.
  forgotten,  // The host has called Pastry::forget().
};

class Membership {
 public:
  Membership(NodeState& state, Application& application, Prober& prober, Leases& leases,
             Takeovers& takeovers, TableRepair& table_repair, Maintenance& maintenance,
             Meeting& meeting, Forwarder& forwarder, Activation& activation)
      : state_(state),
        application_(application),
        prober_(prober),
        leases_(leases),
        takeovers_(takeovers),
        table_repair_(table_repair),
        maintenance_(maintenance),
        meeting_(meeting),
        forwarder_(forwarder),
        activation_(activation) {}

  // Records a sign of life. Returns false if the sender must be ignored.
  bool admit(PeerRef from);
  // Offers a peer that is known to be alive to the leaf set.
  void admit_leaf(PeerRef peer);
  // Probes those candidates, named by another peer, that may belong in the leaf set.
  void consider_leaves(const wire::Peers& candidates);
  // Probes the sender of a message if it belongs in the leaf set but is not there.
  void welcome(PeerRef from);
  void on_measured(PeerRef peer, Duration round_trip);
  // Whether `peer` has a later incarnation than `than`.
  bool newer(PeerRef peer, PeerRef than) const;
  // Removes the peer from all sets, starts their repair and tells the application.
  void drop(PeerRef peer, Loss loss);
  // Keeps this node from taking over the lost peer's keys until that peer's lease has expired. The
  // lease counts from `silence` ago.
  void await_lease(PeerRef lost, Duration silence);
  // Returns the least time for which a peer has been silent when its probes have failed.
  Duration probing_time() const;
  // Records which evicted peers a direct neighbour still counts as alive. They are probed again
  // when that neighbour is lost.
  void note_vouched_for(PeerRef neighbor, const wire::Peers& its_leaves);
  // Probes this node's silent leaves that are missing from the other peer's leaf set.
  void compare_with(PeerRef peer, const wire::Peers& its_leaves);
  void probe_all_leaves();
  // Whether the neighbour that this node watches has failed, which all leaves must be told.
  bool take_failure_to_announce() { return std::exchange(announce_failure_, false); }
  LastingLeaves& lasting() { return lasting_; }
  MonoTime last_heard_at() const { return last_heard_at_; }
  // Whether no peer has been heard for one and a half heartbeat intervals. This is false before the
  // first message.
  bool is_isolated(MonoTime now) const {
    return state_.config.maintenance &&
           last_heard_at_ < now - 3 * state_.config.heartbeat_interval / 2;
  }

 private:
  void came_back(PeerRef from);
  void ask_vouched_for(PeerRef lost_neighbor);
  void repair_leaf_set(const Id& lost, bool was_full, bool was_watched);
  void consider_known();

  NodeState& state_;
  Application& application_;
  Prober& prober_;
  Leases& leases_;
  Takeovers& takeovers_;
  TableRepair& table_repair_;
  Maintenance& maintenance_;
  Meeting& meeting_;
  Forwarder& forwarder_;
  Activation& activation_;
  LastingLeaves lasting_{state_, prober_};
  MonoTime last_heard_at_ = never;  // The time of the latest message from any peer.
  bool announce_failure_ = false;
};

}  // namespace canopy::pastry
