// Owns the group states that this node holds as a root or replica, and sends them to other nodes:
// to replicas, to the next root, and back to a root that may have lost them. It never changes this
// node's role in a tree; Roots does. Not thread-safe.
#pragma once

#include <boost/container/flat_set.hpp>

#include "overlay/scribe/order/ordering.hpp"
#include "overlay/scribe/root/replica_placement.hpp"
#include "overlay/scribe/root/root_registry.hpp"
#include "overlay/scribe/root/state_transfers.hpp"

namespace canopy::scribe {

class LazyRecovery;

// Reconstructs a group's state from what this node knows as part of its tree.
wire::GroupState state_from_tree(const Group& group, const Id& id);

class RootStates {
 public:
  RootStates(Environment& core, const GroupTable& table, LazyRecovery& recovery,
             const Ordering& ordering)
      : core_(core),
        table_(table),
        recovery_(recovery),
        ordering_(ordering),
        registry_(core.config.groups_max, core.config.deletion_memory),
        transfers_(core.config.request_retry_interval) {}

  RootRegistry& registry() { return registry_; }
  const RootRegistry& registry() const { return registry_; }
  StateTransfers& transfers() { return transfers_; }

  // The peers that should have the state; see replica_placement.hpp.
  wire::Peers holders(const RootRecord& record) const;
  wire::Peers keepers(const Id& id) const { return keepers_of(core_, id, leaving_); }
  bool is_replicated(const Id& id, const RootRecord& record) const;
  // A review sends nothing that is on its way already. Otherwise, with a round trip longer than the
  // reviews' interval, no confirmation would ever be for the latest copy.
  enum class Occasion : std::uint8_t { change, review };
  void replicate(const Id& id, RootRecord& record, Occasion occasion = Occasion::change);
  // Also for a deleted group, which no root serves.
  void send_to_closest(const Id& id);
  // Sends a state whose root this node is not to the holders that have not confirmed it.
  void spread(const Id& id, const RootRecord& record);
  // Does nothing if the state is on its way to the peer already.
  void send_copy(PeerRef peer, const Id& id);
  // The record is about to be erased. Peers before 0.3.0 keep their replicas until they expire.
  void withdraw_replicas(const RootRecord& record);
  void send_transfers();
  // Sends a state whose handover still waits in the queue, once.
  void send_ahead(PeerRef successor, const Id& id);
  ReignEnd reign_end(const Id& id) const;
  void send_digests();
  void on_digest(PeerRef from, const wire::ReplicaDigest& digest);
  void on_digest_answer(PeerRef from, bool differs);

  void offer(const RootRecord& record);
  void offer(const wire::GroupState& state);
  void offer_again(RootRecord& record);
  // What this node knows of a group from its place in the tree.
  void offer_list(const Group& group, const Id& id);
  // Offers each state to its root, unless that root has confirmed it.
  void offer_kept();

  // Who takes over what this node is the root of, when it departs.
  PeerRef successor(const Id& id) const;
  bool among_closest(const Id& id, std::size_t count) const;
  bool is_leaving(PeerRef peer) const;
  void mark_leaving(PeerRef peer) {
    if (!is_leaving(peer)) leaving_.push_back(peer);
  }
  void forget_peer(PeerRef peer);

 private:
  void send(const StateTransfers::Batch& batch);
  void check_on(PeerRef silent);

  Environment& core_;
  const GroupTable& table_;
  LazyRecovery& recovery_;
  const Ordering& ordering_;
  RootRegistry registry_;
  StateTransfers transfers_;
  wire::Peers leaving_;  // of those that were sent states: leave the ring, are not gone yet
  boost::container::flat_set<PeerRef> undecided_;  // holders that have not answered their digest
};

}  // namespace canopy::scribe
