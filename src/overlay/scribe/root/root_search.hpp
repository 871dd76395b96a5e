// Asks the nodes closest to a group's id for its state before this node becomes its root, and holds
// a bounded number of routed messages meanwhile. Roots acts on the result. Not thread-safe.
#pragma once

#include <map>

#include "base/quota.hpp"
#include "overlay/scribe/common/environment.hpp"

namespace canopy::scribe {

class RootSearch {
 public:
  struct Search {
    std::uint32_t nonce = 0;
    wire::Peers unanswered;
    std::optional<wire::GroupState> best;

    std::vector<wire::RoutedBody> held;
    MonoTime deadline = never;
  };

  explicit RootSearch(Environment& core)
      : core_(core), held_(core.config.held_publishes_max, core.config.held_bytes_max) {}

  // Returns false if the message was dropped. Otherwise the caller must start() the search.
  bool hold(const Id& id, const wire::RoutedBody& body);
  void drop_held();
  // Returns false if there is nobody to ask, so the search is complete already.
  bool start(const Id& id);
  bool contains(const Id& id) const { return searches_.contains(id); }
  Search take(const Id& id);
  // Returns the updated search, or null if the reply was not expected.
  const Search* on_reply(PeerRef from, const wire::RootStateReply& reply);
  // Returns the searches that were waiting only for this peer.
  std::vector<Id> peer_failed(PeerRef peer);
  std::vector<Id> due_by(MonoTime now) const;
  MonoTime next_deadline() const;
  void collect_peers(std::vector<PeerRef>& in_use) const;

  // This node has restarted or a close neighbour has failed, so states may have been lost.
  void suspect_lost_states() { bereft_until_ = core_.now() + core_.config.child_expiry; }
  MonoTime bereft_until() const { return bereft_until_; }
  MonoTime strays_until() const { return std::max(bereft_until_, others_bereft_until_); }

 private:
  void give_back_room(const Search& search);

  Environment& core_;
  std::map<Id, Search> searches_;
  Quota held_;  // of all searches
  std::uint32_t last_search_nonce_ = 0;
  // Until then a group that is unknown here may have a tree yet: its root and all that
  // stood in for it may have been lost at once. By what this node has seen itself, and
  // by what others say, which is not passed on lest it go round for ever.
  MonoTime bereft_until_{};
  MonoTime others_bereft_until_{};
};

}  // namespace canopy::scribe
