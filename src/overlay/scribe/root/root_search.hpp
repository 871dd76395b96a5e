// Asks the nodes closest to a group's id for its state before this node becomes its root, and holds
// a bounded number of routed messages meanwhile. Roots acts on the result.
//
// A search asks in rounds. A silent peer may be busy, or its link slow, so a round repeats its
// question until each holder (replica_placement.hpp) has answered or has failed. The search lasts
// for at most 16 times Config::root_search_timeout, or up to Config::child_expiry while handovers
// keep coming. If no keeper that has caught up has answered by then, it drops its messages and
// begins again. A search ends after one timeout only if such a keeper knows nothing of the group,
// and the ring has not changed lately. Not thread-safe.
#pragma once

#include <map>

#include "base/quota.hpp"
#include "overlay/scribe/common/environment.hpp"
#include "overlay/scribe/root/catch_up.hpp"
#include "overlay/scribe/root/root_registry.hpp"

namespace canopy::scribe {

class RootSearch {
 public:
  struct Search {
    // These describe the current round.
    std::uint32_t nonce = 0;  // It is 0 until the first round begins.
    wire::Peers asked;
    wire::Peers unanswered;
    wire::Peers caught_up;  // These have answered, and have all the states that they are to keep.

    std::optional<wire::GroupState> best;  // The merge of the states in all answers so far.
    std::vector<wire::RoutedBody> held;
    std::vector<MonoTime> held_since;  // It has one entry for each held message.
    MonoTime started{};
    Duration wait{};       // How long to wait for answers. It doubles with each repetition.
    Duration pause{};      // How long to wait between two rounds. It doubles too.
    bool moving = false;   // The group may have passed from one peer to another during this round.
    bool early = false;    // The round began before the leaf set of a merged ring was complete.
    bool paused = false;   // The timer marks the end of a pause, after which a new round begins.
    bool overdue = false;  // A timeout has passed in this round without all answers.
    bool wide = false;     // Rounds ask the whole leaf set, and not only the holders.
    PeerRef lost_root;     // The root of the tree that this node was in.

    // In an ordered group, the publishers say how far the failed root had acknowledged.
    MonoTime publishers_asked_at = never;
    std::map<PeerRef, std::optional<wire::Position>> order_ends;
  };

  // All searches together hold as many messages as this number of groups may hold each.
  static constexpr std::size_t held_groups = 8;

  RootSearch(Environment& core, const CatchUp& catch_up)
      : core_(core),
        catch_up_(catch_up),
        held_(held_groups * core.config.held_publishes_max, core.config.held_bytes_max) {}

  // Returns false if the message was dropped. Otherwise the caller must start() the search.
  bool hold(const Id& id, const wire::RoutedBody& body);
  void drop_held();
  // Returns false if there is nobody to ask, so the search is complete already.
  bool start(const Id& id, PeerRef lost_root);
  // Call it when all peers have answered without a root being found, or the search's timer is due.
  // Returns false if the search is over. `record` is this node's record of the group, if any.
  bool go_on(const Id& id, const RootRecord* record);
  bool contains(const Id& id) const { return searches_.contains(id); }
  std::size_t size() const { return searches_.size(); }
  std::vector<Id> all() const;
  // Ends the search. The result lacks held requests and anycasts whose senders have given up.
  Search take(const Id& id);
  const Search& at(const Id& id) const { return searches_.at(id); }
  void forget_answers(const Id& id) { searches_.at(id).best.reset(); }
  // Continues a search that would be over, after a pause.
  void prolong(const Id& id);
  // Asks the publishers once. Returns whether it is worth waiting for more of their answers.
  bool awaits_order_ends(const Id& id, const wire::Peers& publishers);
  void note_order_end(const Id& id, PeerRef publisher, std::optional<wire::Position> end);
  // Returns the updated search, or null if the reply was not expected.
  const Search* on_reply(PeerRef from, const wire::RootStateReply& reply);
  // Returns the searches that were waiting only for this peer.
  std::vector<Id> peer_failed(PeerRef peer);
  std::vector<Id> take_due() { return timers_.take_due(core_.now()); }
  // Probes the peers that these searches have had to ask again.
  void probe_silent_peers(const std::vector<Id>& groups);
  MonoTime next_deadline() const { return timers_.next(); }

  // This node has joined a ring, so any group that it is closest to may have another root. That
  // lasts until no handover has come for a while.
  void arrived();
  void handover_received();
  bool has_caught_up() const { return catch_up_.is_complete(); }

  // A peer is back from a partition. For a while, any group may have a second root, and the leaf
  // set may lack peers of the other side.
  void peer_returned() { peer_returned_at_ = core_.now(); }
  MonoTime peer_returned_at() const { return peer_returned_at_; }
  bool rings_are_merging() const;
  // This lasts longer: a connection that has survived the partition waits for TCP's retransmission.
  bool links_may_lag() const;
  // Finds the peer at which the route to the group ends: empty if that is this node, or on failure.
  // The caller must check may_trace() first.
  void trace(const Id& id, std::function<void(PeerRef)> done);
  bool may_trace() const;

  // This node has restarted or a close neighbour has failed, so states may have been lost.
  void suspect_lost_states() { states_suspect_until_ = core_.now() + core_.config.child_expiry; }
  // Other peers are told this time as RootStateReply::bereft_for_ms.
  MonoTime states_suspect_until() const { return states_suspect_until_; }
  // Until then, a group without a state may still have a tree, because its root and all holders
  // may have been lost together.
  MonoTime strays_until() const { return std::max(states_suspect_until_, others_suspect_until_); }

 private:
  bool is_newcomer() const { return core_.now() < newcomer_until_; }
  Duration patience() const;
  MonoTime give_up_at(const Search& search) const;
  bool expects_rival(const Id& id, const Search& search, const RootRecord* record) const;
  bool has_heard_a_keeper(const Id& id, const Search& search) const;
  bool has_asked_all_holders(const Id& id, const Search& search) const;
  void drop_held(Search& search);
  bool begin_round(const Id& id, Search& search);
  bool wait_for(const Id& id, const Search& search, Duration& span);
  bool ask(const Id& id, Search& search);
  void give_back_room(const Search& search);

  Environment& core_;
  const CatchUp& catch_up_;
  std::map<Id, Search> searches_;
  DeadlineSet<Id> timers_;
  Quota held_;  // All searches share it.
  MonoTime newcomer_until_{};
  MonoTime peer_failed_at_ = MonoTime::min();
  MonoTime handover_at_{};  // When this node last got a handover as a newcomer.
  std::uint32_t last_search_nonce_ = 0;
  std::uint32_t traces_ = 0;
  MonoTime peer_returned_at_ = MonoTime::min();
  MonoTime states_suspect_until_{};
  // What other peers suspect is not passed on, because it could circulate for ever.
  MonoTime others_suspect_until_{};
};

}  // namespace canopy::scribe
