// Carries searches for a willing member through this node.
//
// A search starts at the first tree node on the way to the root, and goes through the tree
// depth-first, nearest child first (anycast_search.hpp). Equally near members share the messages
// that want no reply (anycast_balancer.hpp). Long searches tell their origin that they go on.
//
// A search that finds nobody in a tree under repair ends as `busy` with a retry time, and its
// origin searches again.
//
// The first node that a search comes to enforces the origin's rate limit, because most searches
// never reach the root.
//
// A part of a Scribe node. Takes no memory before it is used. Not thread-safe.
#pragma once

#include <memory>

#include "overlay/scribe/request/anycast_balancer.hpp"
#include "overlay/scribe/request/anycast_taker.hpp"

namespace canopy::scribe {

class AnycastVisits {
 public:
  AnycastVisits(Environment& core, const GroupTable& table, AnycastTaker& taker)
      : core_(core), table_(table), taker_(taker) {}

  // Handles a search that has come to this node, because it is the first tree node on the way, or
  // the root, or because another node has sent it here.
  void visit(wire::Anycast message);
  // Ends a search at a root that knows of no such group.
  void refuse_unknown(const wire::Anycast& message);
  AnycastBalancer& balancer();

 private:
  // Whether the search arrived while this process was stopped, and its origin has given up by now.
  bool is_late(const wire::Anycast& message) const;
  bool is_under_repair(const Group* group) const;
  bool enforce_rate_limit(const wire::Anycast& message);
  bool ask_own_member(wire::Anycast& message);
  void pass_on(const Group* group, wire::Anycast& message);
  bool deliver(const wire::Anycast& message);
  void tell_progress(const wire::Anycast& message);
  void reply(const wire::Anycast& message, boost::system::error_code error, PeerRef member);
  wire::Peers nearest_first(const Group& group) const;

  Environment& core_;
  const GroupTable& table_;
  AnycastTaker& taker_;
  std::unique_ptr<AnycastBalancer> balancer_;
};

}  // namespace canopy::scribe
