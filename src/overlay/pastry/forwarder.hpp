// Moves routed messages: sends them to the next hop, retries unacknowledged hops, and holds those
// that this node may not deliver yet, up to Config::held_messages_max. Not thread-safe.
#pragma once

#include "overlay/pastry/application.hpp"
#include "overlay/pastry/hop_acks.hpp"
#include "overlay/pastry/inspections.hpp"
#include "overlay/pastry/join_helper.hpp"
#include "overlay/pastry/leases.hpp"
#include "overlay/pastry/router.hpp"
#include "overlay/pastry/takeovers.hpp"

namespace canopy::pastry {

class Forwarder {
 public:
  Forwarder(NodeState& state, Application& application, Prober& prober, const Router& router,
            HopAcks& acks, Leases& leases, Takeovers& takeovers, JoinHelper& helper,
            Inspections& inspections)
      : state_(state),
        application_(application),
        prober_(prober),
        router_(router),
        acks_(acks),
        leases_(leases),
        takeovers_(takeovers),
        helper_(helper),
        inspections_(inspections) {}

  // Sends the message to its next hop, or delivers it if this node is the root. `from` is the
  // previous hop, and is empty if the message starts here.
  void pass_on(PeerRef from, wire::Routed message, PeerRef first_hop = {});
  // Sends the message to the closest peer that is not leaving too, because this node leaves.
  void hand_over(PeerRef from, wire::Routed message);
  // Keeps a message until release_held(), if there is room.
  void hold(PeerRef from, wire::Routed message);
  // Routes all held messages again. Those that still cannot be delivered are held again.
  void release_held();
  // Acknowledges a received hop. Returns false for a duplicate, or if there is no room for it.
  bool accept_hop(PeerRef from, const wire::Routed& message);
  // Probes the peers whose acknowledgements are overdue, and sends those messages again.
  void retry_overdue();
  // Sends the messages again that this peer has not acknowledged.
  void reroute(PeerRef lost);
  // Ends the help for this joiner, and routes the joins that waited for it.
  void finish_help(PeerRef joiner);
  // These two are described in pastry.hpp.
  bool may_act(const Id& key);
  wire::Peers closest(const Id& key, std::size_t k) const;

 private:
  Router::Hop next_hop(const wire::Routed& message) const;
  bool may_go_on(PeerRef from, wire::Routed& message, PeerRef& next_hop);
  void arrive(PeerRef from, wire::Routed message);
  void send_hop(PeerRef to, PeerRef from, wire::Routed message);
  void send_again(HopAcks::Pending pending);
  bool must_wait_for_others(const Id& key) const;
  bool must_wait(const wire::Routed& message);

  NodeState& state_;
  Application& application_;
  Prober& prober_;
  const Router& router_;
  HopAcks& acks_;
  Leases& leases_;
  Takeovers& takeovers_;
  JoinHelper& helper_;
  Inspections& inspections_;

  struct Held {
    PeerRef from;
    MonoTime since;
    wire::Routed message;
  };
  std::vector<Held> held_;
  Quota held_room_{state_.config.held_messages_max, state_.config.held_bytes_max};
  SeenHops seen_hops_;
};

}  // namespace canopy::pastry
