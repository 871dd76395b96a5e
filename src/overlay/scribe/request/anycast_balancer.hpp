// Shares anycasts among equally near members, before and during the depth-first search.
//
// An anycast climbs the tree while the parent is near. It then descends over near edges to the
// member whose turn it is, weighting each child by the members below it. If that member has a
// backlog, a few more are compared, and the first idle one or else the least loaded takes it.
//
// A node remembers what it decided for a message. A retry therefore takes the same
// path and finds the member that already has it. Not thread-safe.
#pragma once

#include <array>
#include <map>

#include "base/fifo.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class AnycastBalancer {
 public:
  explicit AnycastBalancer(Environment& core) : core_(core) {}

  // Returns the turn for a search that starts at this node.
  std::uint32_t next_turn(const Id& group);

  // Returns the next hop of an ascending or descending search, or none if the search goes on here.
  PeerRef steer(const Group& group, wire::Anycast& message);

  // Whether to offer the message to this node's member now. If not, the member may be recorded in
  // the message as the fallback, which takes it if nobody better is found.
  bool should_offer(wire::Anycast& message);
  // This node's member had no room for the message.
  void declined(const wire::Anycast& message);

  // If the comparison is over, restarts the search and returns the member to start it at.
  static PeerRef conclude(wire::Anycast& message, bool exhausted);

 private:
  using Attempt = std::pair<wire::MessageId, std::uint32_t>;
  // This backlog stands for a member without room.
  static constexpr std::uint32_t unwilling = UINT32_MAX;

  struct Hop {
    PeerRef next;  // It may be stale, so it is used only if it is still a neighbour.
    wire::AnycastBalance balance;  // The value with which the search left this node.
  };

  // What this node has decided for one attempt of a search.
  struct Decisions {
    std::optional<Hop> ascending;
    std::optional<Hop> descending;
    std::optional<std::uint32_t>
        backlog;  // The member's backlog when the search first compared it.
  };

  PeerRef choose_hop(const Group& group, wire::AnycastBalance& balance) const;
  bool is_near(PeerRef peer) const;
  Decisions& decisions_for(const wire::Anycast& message);

  Environment& core_;
  std::array<std::uint32_t, 64> turns_{};  // The index is a hash of the group.
  std::map<Attempt, Decisions> decisions_;
  Fifo<Attempt> oldest_first_;
};

}  // namespace canopy::scribe
