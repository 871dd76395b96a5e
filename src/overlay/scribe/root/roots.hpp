// Being the root of groups: finding out what a group is, keeping its state on
// the peers around, taking over from a failed root and handing over to a closer
// peer.
//
// A peer that becomes the root of a group asks the other holders of its state before it answers
// for the group: a tree may exist, and its own copy may be out of date. Routed
// messages wait meanwhile, in bounded number. So does a root that was stopped for a
// while, before it serves again: another may have taken over. An old root serves its tree until
// the new one has its state and has taken it for its child, so that messages
// reach everybody by one way or both.
// A part of a Scribe node. Not thread-safe.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/lazy.hpp"
#include "overlay/scribe/root/keeping.hpp"
#include "overlay/scribe/root/majority.hpp"
#include "overlay/scribe/root/replica_repair.hpp"
#include "overlay/scribe/root/root_search.hpp"
#include "overlay/scribe/root/root_states.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class LossReports;
class Tracking;
class Tree;

class Roots {
 public:
  // How a search has ended.
  enum class Service : std::uint8_t {
    served,
    unknown,           // there is no such group
    needs_majority,    // an ordered group waits
    needs_definition,  // a missing peer may have it
    needs_creation,    // nobody has it, so a create may define the group
  };
  // Called with each message that waited for a search, once it is over.
  using Replay = std::function<void(const wire::RoutedBody& body, Service service)>;

  // This node's own acknowledged messages to ordered groups.
  struct Publishes {
    virtual ~Publishes() = default;
    // The number of kept messages whose positions are beyond `end`.
    virtual std::uint64_t kept_beyond(const Id& id, const wire::Position& end) const = 0;
    virtual void resend_beyond(const Id& id, const wire::Position& end) = 0;
    virtual bool is_resending() const = 0;
  };

  Roots(Environment& core, GroupTable& table, Tree& tree, Ordering& ordering, Tracking& tracking,
        LossReports& losses, RootSearch& search, RootStates& states, Keeping& keeping,
        Publishes& publishes, Replay replay);

  // This node is to be the root of a group that it is in the tree of.
  void become_root_of(const Id& id);
  // Whether this node serves the group as its root. If it does not yet but is to
  // (Pastry has delivered a message here), it starts to; as long as that takes,
  // the answer is no and the message is kept for later if there is room.
  bool serve_or_hold(const Id& id, const wire::RoutedBody& body);
  // For each message that this root is to serve: whether it has to ask first if
  // it still is the root. The message is kept for later if there is room; but not
  // one that may have waited here while another root has had it: whoever still
  // wants it served sends it again.
  bool hold_in_doubt(const Id& id, const wire::RoutedBody& body);
  // The same for a routed message while rings merge: it may come from the other side, whose members
  // are still below another root.
  bool hold_for_rival(const Id& id, const wire::RoutedBody& body);
  // A JOIN is delivered here: a group whose tree this node is in
  // has this node for its root from now on.
  void prepare_for_join(const Id& id);

  // What another peer has kept of a group that this is the root of.
  void adopt(const wire::GroupState& state);

  // --- The host's disk ---
  // What it had at the start.
  void restore(const wire::GroupState& state);
  void on_offered(const wire::GroupChangeReply& reply);

  const RootRecord* record(const Id& id) const { return registry_.find(id); }
  // Whether publishes must wait, because a best-effort tree cannot send them again to the members
  // that are still below the failed root.
  bool awaits_orphans(const Id& id) const {
    const RootRecord* kept = core_.now() < orphans_until_ ? registry_.find(id) : nullptr;
    return kept && core_.now() < kept->orphans_until;
  }
  // Returns whether nobody but the claim's holder has numbered messages since its loan began.
  bool continue_loan(const Group& group, const wire::LoanCall& claim);
  void note_revoked(const Group& group, const Id& id, const wire::LoanRef& loan);
  // Somebody has got further in the group's order, or rounds, than this root: it
  // begins a larger epoch.
  void renew_epoch(const Id& id);
  // Makes the group's root tell the members that they may have missed messages.
  void report_gap(const Id& id);
  // At an ordered group's root: what it has of a failed root's order. Publishers resend the rest.
  wire::Position recovered(const Id& id) const;

  // --- Ordered groups at a node that hears no peer (roots_isolation.cpp) ---
  void isolation_ended(MonoTime began);
  // A local client cannot wait for the isolation to end.
  void require_root(const Id& id);
  // As renew_epoch(), but a root in doubt first looks for its replacement.
  void epoch_overtaken(const Id& id);
  // This root is back from an isolation, and does not know yet whether its latest positions count.
  bool may_be_replaced(const Id& id) const;

  // --- Records of created names, and minorities (roots_definitions.cpp) ---
  // Whether the group's root must take no messages for now.
  bool must_wait(const Id& id);
  bool awaits_majority() { return majority_.is_lost(); }
  void adopt_from_gateway(wire::GroupState state);
  // Returns whether the state had none, and has one now.
  bool assign_generation(wire::GroupState& state) const;

  // --- Empty groups that nobody has created (roots_eviction.cpp) ---
  // Unless its subscribers have `left`, they are given time to come back.
  void note_empty(const Id& id, bool left);
  // A group without members has had a message, and so starts its time again.
  void note_published(const Id& id);
  // In roots_publishers.cpp. This root is about to serve a publish, which may then have to wait.
  void note_publisher(const Id& id, PeerRef publisher);
  bool delays_publishes(const Id& id) const;
  // Brings GroupState::publishers up to date. Peers that live stay listed, except `ended`.
  void list_publishers(const Id& id, PeerRef next = {}, PeerRef ended = {});
  void unlist_publisher(PeerRef ended);
  void note_in_use(const Id& id) { empty_.cancel(id); }
  // Forgets the first group that may go at that time. Returns false if there is none.
  bool evict_empty_group(MonoTime time);

  // --- For RootAdministration ---
  void found(wire::GroupState state);
  void begin_epoch(const Id& id, RootRecord& record, const wire::Position& closed = {},
                   Succession succession = Succession::handover);
  void access_changed(const Id& id, RootRecord& record);
  bool withdraw_deleted(const Id& id, RootRecord& record);

  // --- Messages ---
  void on_states(PeerRef from, const wire::RootStates& message);
  void on_states_ack(PeerRef from, const wire::RootStatesAck& message);
  void on_state_request(PeerRef from, const wire::RootStateRequest& request);
  void on_state_reply(PeerRef from, const wire::RootStateReply& reply);

  void activated();
  void ring_changed();
  // This process was stopped: others may have taken over from it.
  void doubt();
  void leaf_failed(PeerRef peer);
  void peer_returned(PeerRef peer);
  void peer_failed(PeerRef peer);
  void unreachable(PeerRef peer);
  void depart();
  // The time for departing is over, and the trees of the remaining groups are about to go.
  void abandon_handovers();
  // Whether a departing node still has to pass states on.
  bool has_copies_to_send() const { return transfers_.has_copies() || review_at_ <= core_.now(); }
  // A newcomer asks whether it has all its copies (catch_up.hpp).
  void on_catch_up_request(PeerRef from, const wire::RootStateRequest& request);
  // A message waits for this group's handover, so its state does not wait for those of others.
  void send_state_ahead(const Id& id);
  void tick();
  MonoTime next_deadline() const;

 private:
  using Search = RootSearch::Search;

  bool valid(const wire::GroupState& state) const;
  bool meet_stranger(const wire::RoutedBody& body);
  void hold(const Id& id, const wire::RoutedBody& body);
  void start_search(const Id& id, PeerRef lost_root = {});
  void continue_search(const Id& id);
  void finish_search(const Id& id);
  void abdicate(const Id& id, RootRecord& record);
  void end_doubt(const Id& id, RootRecord& record, const Search& search);
  void redirect_search(const Id& id, PeerRef root);

  // Ends the search without a root. This node's members ask again after `retry`.
  void give_up_search(const Id& id, Duration retry, Service service);

  // In roots_definitions.cpp:
  bool is_obsolete(const wire::GroupState& state) const {
    return core_.events.validity_of(state) == Validity::obsolete;
  }
  wire::GroupState state_found(const Id& id, const Search& search) const;
  bool withhold_service(const Id& id);
  bool await_majority(const Id& id, const wire::GroupState& state);
  bool review_definition(const Id& id, RootRecord& record);
  void resign(const Id& id, RootRecord& record);

  // In roots_isolation.cpp:
  static bool is_user_ordered(const wire::GroupState& state) {
    return state.mode == wire::GroupMode::ordered && is_user_group(state.name);
  }
  void minority_ended(MonoTime noticed_at);
  bool is_cut_off() const;
  bool is_rejoining(bool root_is_needed) const;
  bool needs_root(const Id& id, const Search& search) const;
  bool postpone_takeover(const Id& id);
  bool was_replaced(const RootRecord& record, const ReignEnd& end) const;
  void succeed_replacement(const Id& id, RootRecord& record, const wire::GroupState& theirs);
  void withdraw_epoch(const Id& id, const RootRecord& record);
  void watch_resender(PeerRef peer, const Id& id);
  void probe_resenders();
  void on_resender_reply(PeerRef peer, bool is_resending);

  void recover_order(const Id& id, RootRecord& record);
  // With `merge`, this node may have numbered messages beside the root that hands over.
  enum class Start { founding, takeover, merge };
  void serve(const Id& id, RootRecord& record, Start start, const ReignEnd& end = {});
  // Somebody may hold a loan that this root does not know of, so changes of the group wait.
  void await_claims(RootRecord& record);
  void note_alive(PeerRef peer);
  struct Failures;
  Failures& failures();
  ReplicaRepair& repair() { return get_or_make(repair_, core_, states_); }
  static bool may_lose_orphans(const RootRecord& record);
  void begin_rounds(Group& group, RootRecord& record);
  void resume(const Id& id, RootRecord& record);
  void expect_strays(Group& group);
  static void learn_from_tree(wire::GroupState& state, const Group& group);
  void forget(const Id& id);
  void forget_empty_group(const Id& id);
  void forget_replicas(PeerRef root, const std::vector<Id>& groups);
  void forget_oldest_deletions(std::size_t kept, std::size_t count_max);
  void make_room();
  MonoTime eviction_deadline() const;
  // Merges the state into the registry, which makes room if it can. Null if it is full.
  RootRecord* store(const wire::GroupState& state);

  void review();
  void review_own(const Id& id, RootRecord& record);
  bool may_succeed(const RootRecord& record, PeerRef peer) const;
  void trace_successor(const Id& id, RootRecord& record);
  void begin_handover(const Id& id, RootRecord& record, PeerRef closer);
  void hand_over_or_drop(const Id& id, RootRecord& record);
  void on_leaving(PeerRef peer);
  void lose_successor(PeerRef peer);
  bool was_taken(PeerRef from, const wire::GroupState& state) const;
  bool take_over(PeerRef from, const wire::GroupState& state);
  bool keep(const wire::GroupState& state);
  void report_lost(const wire::GroupState& state, std::string what);
  void report_other_order(const wire::GroupState& theirs);
  void settle_mode(const Id& id, const RootRecord& record);
  bool keep_replica(PeerRef from, const wire::GroupState& state);
  bool keep_copy(PeerRef from, const wire::GroupState& state);
  void handed_over_to(PeerRef peer, const Id& id);
  void report_lost_rivals();
  void tell_of_rival(const Id& id, RootRecord& record);
  void plan_review();
  void plan_refresh();
  void refresh();
  void refresh_own(const Id& id);
  bool abandoned(const Id& id, RootRecord& record);

  Environment& core_;
  GroupTable& table_;
  Tree& tree_;
  Ordering& ordering_;
  Tracking& tracking_;
  LossReports& losses_;
  RootSearch& search_;
  RootStates& states_;
  Keeping& keeping_;
  Publishes& publishes_;
  RootRegistry& registry_;                 // of states_
  StateTransfers& transfers_;              // of states_
  std::unique_ptr<ReplicaRepair> repair_;  // made by repair()
  Replay replay_;
  Majority majority_{core_};
  struct Failures {
    MonoTime partition_ended_at = MonoTime::min();  // the restart of a failed root is none
    // Neighbours that have just failed, and the groups whose root they were.
    std::vector<std::tuple<PeerRef, MonoTime, std::vector<Id>>> roots;
    std::map<PeerRef, MonoTime> ended_at;  // leaves whose links have broken; only compared
    std::array<MonoTime, 2> evicted_at = {MonoTime::min(), MonoTime::min()};  // the latest first
    MonoTime isolated_until = MonoTime::min();
    // Peers that have withdrawn an epoch of these groups, and when they were last heard.
    std::map<PeerRef, std::pair<MonoTime, std::vector<Id>>> resenders;
  };
  static constexpr std::uint32_t resend_probe_nonce = 2;  // of a state request without a group
  std::unique_ptr<Failures> failures_;                    // made by failures()
  MonoTime orphans_until_ = {};
  MonoTime review_at_ = never;
  std::optional<Id> review_from_;  // where a review that is under way continues
  MonoTime review_resumes_at_{};
  MonoTime refresh_at_ = never;
  DeadlineSet<Id> empty_;  // by the time from which they may be evicted
  MonoTime full_until_{};  // the registry had nothing to spare, and is not searched again yet
};

}  // namespace canopy::scribe
