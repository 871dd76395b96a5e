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

// Reconstructs a group's state from what this node knows as part of its tree.
wire::GroupState state_from_tree(const Group& group, const Id& id);

class RootStates {
 public:
  RootStates(Environment& core, const GroupTable& table, const Ordering& ordering)
      : core_(core),
        table_(table),
        ordering_(ordering),
        registry_(core.config.groups_max, core.config.deletion_memory),
        transfers_(core.config.request_retry_interval) {}

  RootRegistry& registry() { return registry_; }
  const RootRegistry& registry() const { return registry_; }
  StateTransfers& transfers() { return transfers_; }

  // --- Replicas and copies ---
  // The peers that should have the state; see replica_placement.hpp.
  wire::Peers holders(const RootRecord& record) const;
  wire::Peers keepers(const Id& id) const { return keepers_of(core_, id, leaving_); }
  // Whether every other holder that stays has confirmed the current version.
  bool is_replicated(const Id& id, const RootRecord& record) const;
  // A review sends nothing that is on its way already. Otherwise, with a round trip longer than the
  // reviews' interval, no confirmation would ever be for the latest copy.
  enum class Occasion : std::uint8_t { change, review };
  // If this node is the root, queues the state for the holders that lack its current version.
  void replicate(const Id& id, RootRecord& record, Occasion occasion = Occasion::change);
  // Queues the state for all holders. It also works for a deleted group, which no root serves.
  void send_to_closest(const Id& id);
  // Sends a state whose root this node is not to the holders that have not confirmed it.
  void spread(const Id& id, const RootRecord& record);
  // Does nothing if the state is on its way to the peer already.
  void send_copy(PeerRef peer, const Id& id);
  // The record is about to be erased.
  void withdraw_replicas(const RootRecord& record);
  // Sends the batches that are due, including those of handovers.
  void send_transfers();

  // --- Digests, by which a root confirms all its replicas at a holder with one message ---
  void send_digests();
  void on_digest(PeerRef from, const wire::ReplicaDigest& digest);
  void on_digest_answer(PeerRef from, bool differs);

  // --- Offers, which route a state to whichever peer is the root, unless that is this node ---
  void offer(const RootRecord& record);
  void offer(const wire::GroupState& state);
  // Offers a rootless replica, and keeps offering it until a root answers.
  void offer_again(RootRecord& record);
  // Offers what this node knows of a group from its place in the tree.
  void offer_list(const Group& group, const Id& id);
  // Repeats the pending offers, and offers the replicas that have long been without a root.
  void offer_kept();

  // --- Handovers ---
  // Sends a state whose handover still waits in the queue, once.
  void send_ahead(PeerRef successor, const Id& id);
  // Where this root's messages end, as its successor is to be told.
  ReignEnd reign_end(const Id& id) const;
  // Adds what only the state of a handover says about this root.
  void describe_service(wire::GroupState& state) const;
  // The peer that would be the root without this node. It is empty if no other peer stays.
  PeerRef successor(const Id& id) const;

  // --- Peers ---
  // Whether this node is one of the `count` peers closest to the id.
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
  const Ordering& ordering_;
  RootRegistry registry_;
  StateTransfers transfers_;
  // These peers have answered that they are departing, and are still in the ring.
  wire::Peers leaving_;
  // These holders have not answered their latest digest.
  boost::container::flat_set<PeerRef> undecided_;
};

}  // namespace canopy::scribe
