// Makes this node the root of groups, and passes them on to other roots.
//
// The root of a group keeps the group's state on the peers closest to its id. Before a node serves
// a group that was not handed to it, it asks those peers in a *search*, because a tree may exist
// and its own copy may be out of date. A bounded number of routed messages wait meanwhile. An old
// root serves its tree until the new one has its state and has taken it as a child, so that
// messages reach everybody by one way or both.
//
// RootRecord (root_record.hpp) has this node's role for each group. One file covers each case:
//
//   roots_takeover.cpp     The root has died, or the group is new. Start reading here.
//   roots_handover.cpp     The root departs, or a closer peer has arrived.
//   roots_rivals.cpp       There may be two roots, after a pause or a partition.
//   roots_isolation.cpp    A node that hears no peer has ordered groups.
//   roots_definitions.cpp  A created group's state is missing or out of date.
//   roots_intake.cpp       States arrive from other peers or from the disk.
//   roots.cpp              Epochs and the periodic work.
//
// A part of a Scribe node. Not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/lazy.hpp"
#include "overlay/scribe/root/eviction.hpp"
#include "overlay/scribe/root/failed_roots.hpp"
#include "overlay/scribe/root/isolation_history.hpp"
#include "overlay/scribe/root/keeping.hpp"
#include "overlay/scribe/root/majority.hpp"
#include "overlay/scribe/root/orphan_wait.hpp"
#include "overlay/scribe/root/publisher_lists.hpp"
#include "overlay/scribe/root/replica_repair.hpp"
#include "overlay/scribe/root/resenders.hpp"
#include "overlay/scribe/root/review_schedule.hpp"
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
    served,            // This node serves the group.
    unknown,           // There is no such group.
    needs_majority,    // An ordered group waits, because this node may be in a minority.
    needs_definition,  // A missing peer may have the group's definition.
    needs_creation,    // Nobody has the definition, so a create may give one.
  };
  // Called with each message that waited for a search, once that is over.
  using Replay = std::function<void(const wire::RoutedBody& body, Service service)>;

  // This node's own acknowledged messages to ordered groups.
  struct Publishes {
    virtual ~Publishes() = default;
    // The number of kept messages whose positions are beyond `end`.
    virtual std::uint64_t kept_beyond(const Id& id, const wire::Position& end) const = 0;
    virtual void resend_beyond(const Id& id, const wire::Position& end) = 0;
    virtual bool is_resending() const = 0;
    virtual std::optional<wire::Position> acknowledged_until(const Id& id) = 0;
  };

  Roots(Environment& core, GroupTable& table, Tree& tree, Ordering& ordering, Tracking& tracking,
        LossReports& losses, RootSearch& search, RootStates& states, Keeping& keeping,
        Publishes& publishes, Replay replay);

  const RootRecord* record(const Id& id) const { return registry_.find(id); }
  Eviction& eviction() { return eviction_; }
  PublisherLists publishers();

  // --- Taking over (roots_takeover.cpp) ---
  // The link to a peer has broken. Pastry has not evicted the peer yet.
  void unreachable(PeerRef peer);
  void leaf_failed(PeerRef peer);
  void peer_failed(PeerRef peer);
  // This node is in the group's tree, and its search for a parent has ended at itself.
  void become_root_of(const Id& id);
  // Pastry has delivered a JOIN here. If this node is in the group's tree, it becomes the root.
  void prepare_for_join(const Id& id);
  // Pastry has delivered a message here. Returns whether this node serves the group. If it does
  // not, the message starts a search and waits for it, provided that there is room.
  bool serve_or_hold(const Id& id, const wire::RoutedBody& body);
  void on_state_reply(PeerRef from, const wire::RootStateReply& reply);
  // Serves a group that has had no root so far, or whose state is lost.
  void found(wire::GroupState state);
  // Whether publishes must wait, because a best-effort tree cannot send them again to the members
  // that are still below the failed root.
  bool awaits_orphans(const Id& id) const {
    const RootRecord* kept = core_.now() < orphans_until() ? registry_.find(id) : nullptr;
    return kept && core_.now() < kept->orphans_until;
  }
  // At an ordered group's root: what it has of a failed root's order. Publishers resend the rest.
  wire::Position recovered(const Id& id) const;

  // --- Handing over (roots_handover.cpp) ---
  void on_state_request(PeerRef from, const wire::RootStateRequest& request);
  // A message waits for this group's handover, so its state does not wait for those of others.
  void send_state_ahead(const Id& id);
  void depart();
  // The time for departing is over, and the trees of the remaining groups are about to go.
  void abandon_handovers();
  // Whether a departing node still has to pass states on.
  bool has_copies_to_send() const {
    return transfers_.has_copies() || reviews_.next_review_at() <= core_.now();
  }

  // --- Two roots (roots_rivals.cpp) ---
  // This process was paused, so others may have taken over from it.
  void doubt();
  void peer_returned(PeerRef peer);
  // Call it before this root serves a publish, a call about a direct path, or a change of the
  // group. Returns whether the root must first find out if there is another. The message then waits
  // for the search, unless there is no room or it may be from before a pause. Its sender repeats a
  // message that is dropped.
  bool hold_in_doubt(const Id& id, const wire::RoutedBody& body);
  // The same for a routed message while rings merge: it may come from the other side, whose members
  // are still below another root.
  bool hold_for_rival(const Id& id, const wire::RoutedBody& body);
  // Makes the group's root tell the members that they may have missed messages.
  void report_gap(const Id& id);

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
  // Whether this root is behind the name's record. Until its next review has settled that, it
  // leaves questions and changes unanswered, and their askers repeat them.
  bool is_outdated(const Id& id) const;
  bool awaits_majority() { return majority_.is_lost(); }
  void adopt_from_gateway(wire::GroupState state);
  // Returns whether the state had no generation, and has one now.
  bool assign_generation(wire::GroupState& state) const;

  // --- Arriving states (roots_intake.cpp) ---
  void on_states(PeerRef from, const wire::RootStates& message);
  void on_states_ack(PeerRef from, const wire::RootStatesAck& message);
  // A newcomer asks whether it has all its copies (catch_up.hpp).
  void on_catch_up_request(PeerRef from, const wire::RootStateRequest& request);
  // Takes a state that the host's disk had at the start.
  void restore(const wire::GroupState& state);
  // Takes a state that another peer has offered to the group's root.
  void adopt(const wire::GroupState& state);
  // The root has answered an offer of this node.
  void on_offered(const wire::GroupChangeReply& reply);
  // The group's definition has changed. Tells the tree, the replicas and the disk.
  void access_changed(const Id& id, RootRecord& record);
  // If the state is a tombstone, ends the service and the tree, and returns true.
  bool withdraw_deleted(const Id& id, RootRecord& record);

  // --- Epochs and time (roots.cpp) ---
  // The caller replicates the state afterwards. `closed` is where the previous epoch ended.
  void begin_epoch(const Id& id, RootRecord& record, const wire::Position& closed = {},
                   Succession succession = Succession::handover);
  // Begins a larger epoch and replicates it, as when a peer has got further than this root.
  void renew_epoch(const Id& id);
  void activated();
  void ring_changed();
  void tick();
  MonoTime next_deadline() const;

 private:
  using Search = RootSearch::Search;

  // How a root begins to serve.
  enum class Start {
    founding,  // No earlier root is known.
    takeover,  // It follows another root. Without that root's end, this is a failover.
    merge,     // It may have numbered messages beside the root that hands over.
  };

  // What this node remembers of failures. It is allocated on first use, to keep idle nodes small.
  struct Failures {
    OrphanWait orphans;
    FailedRoots roots;
    IsolationHistory isolation;
    Resenders resenders;
  };

  // The nonces of state requests that name no group, and only probe a peer.
  static constexpr std::uint32_t liveness_probe_nonce = 1;
  static constexpr std::uint32_t resend_probe_nonce = 2;

  Failures& failures() { return get_or_make(failures_); }
  MonoTime orphans_until() const { return failures_ ? failures_->orphans.until() : MonoTime{}; }
  ReplicaRepair& repair() { return get_or_make(repair_, core_, states_); }
  static bool is_user_ordered(const wire::GroupState& state) {
    return state.mode == wire::GroupMode::ordered && is_user_group(state.name);
  }
  bool is_obsolete(const wire::GroupState& state) const {
    return core_.events.validity_of(state) == Validity::obsolete;
  }

  // --- roots_takeover.cpp ---
  void review_replica(const Id& id, RootRecord& record, bool inherits);
  void hold(const Id& id, const wire::RoutedBody& body);
  void start_search(const Id& id, PeerRef lost_root = {});
  void continue_search(const Id& id);
  void on_closer_root(const Id& id, PeerRef root);
  void redirect_search(const Id& id, PeerRef root);
  void give_up_search(const Id& id, Duration retry, Service service);
  void finish_search(const Id& id);
  void serve_what_was_found(const Id& id, const Search& search);
  void serve(const Id& id, RootRecord& record, Start start, const ReignEnd& end = {},
             const Search* search = nullptr);
  void assume_root_role(RootRecord& record, bool is_failover);
  void recover_order(const Id& id, RootRecord& record, const Search* search);
  void await_claims(RootRecord& record);
  void expect_strays(Group& group);
  static bool may_lose_orphans(const RootRecord& record);
  static void learn_from_tree(wire::GroupState& state, const Group& group);

  // --- roots_handover.cpp ---
  void review_own(const Id& id, RootRecord& record);
  bool may_succeed(const RootRecord& record, PeerRef peer) const;
  void trace_successor(const Id& id, RootRecord& record);
  void begin_handover(const Id& id, RootRecord& record, PeerRef closer);
  void handed_over_to(PeerRef peer, const Id& id);
  void resume(const Id& id, RootRecord& record);
  void on_leaving(PeerRef peer);
  void lose_successor(PeerRef peer);
  void hand_over_or_drop(const Id& id, RootRecord& record);
  bool was_taken(PeerRef from, const wire::GroupState& state) const;
  bool take_over(PeerRef from, const wire::GroupState& state);
  void serve_handed_over(RootRecord& record, const wire::GroupState& state);

  // --- roots_rivals.cpp ---
  bool meet_stranger(const wire::RoutedBody& body);
  void abdicate(const Id& id, RootRecord& record);
  void confirm_still_root(RootRecord& record, const Search& search);
  void merge_with_rival(Group& group, RootRecord& record, const wire::GroupState& theirs);
  void report_lost_rivals();
  void report_gaps(const std::vector<Id>& groups);
  void tell_of_rival(const wire::GroupState& theirs, RootRecord& record);

  // --- roots_isolation.cpp ---
  bool is_cut_off() const;
  bool is_rejoining(bool root_is_needed) const;
  void minority_ended(MonoTime noticed_at);
  bool needs_root(const Id& id, const Search& search) const;
  bool postpone_takeover(const Id& id);
  bool expects_replacement(const Id& id, const RootRecord& record, const Search& search) const;
  bool awaits_end_of_order(const Id& id, const Search& search);
  bool is_silent_since_eviction(PeerRef peer);
  bool has_seen_single_failure();
  bool is_order_whole(const RootRecord& record, const Search& search, const wire::Position& end);
  bool was_replaced(const RootRecord& record, const ReignEnd& end) const;
  void succeed_replacement(const Id& id, RootRecord& record, const wire::GroupState& theirs);
  void withdraw_epoch(const Id& id, const RootRecord& record);
  void probe_resenders();

  // --- roots_definitions.cpp ---
  wire::GroupState state_found(const Id& id, const Search& search) const;
  bool withhold_service(const Id& id);
  bool await_majority(const Id& id, const wire::GroupState& state);
  bool review_definition(const Id& id, RootRecord& record);
  void resign(const Id& id, RootRecord& record);

  // --- roots_intake.cpp ---
  bool valid(const wire::GroupState& state) const;
  bool keep(const wire::GroupState& state);
  bool keep_replica(PeerRef from, const wire::GroupState& state);
  bool keep_copy(PeerRef from, const wire::GroupState& state);
  void settle_mode(const Id& id, const RootRecord& record);
  void report_lost(const wire::GroupState& state, std::string what);
  void report_other_order(const wire::GroupState& theirs);

  // --- roots.cpp ---
  void begin_rounds(Group& group, RootRecord& record);
  void plan_review();
  void begin_review(MonoTime now);
  void review();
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
  RootRegistry& registry_;     // of states_
  StateTransfers& transfers_;  // of states_
  Replay replay_;

  Majority majority_{core_};
  ReviewSchedule reviews_;
  Eviction eviction_;
  std::unique_ptr<ReplicaRepair> repair_;  // made by repair()
  std::unique_ptr<Failures> failures_;     // made by failures()
  MonoTime refresh_at_ = never;
};

}  // namespace canopy::scribe
