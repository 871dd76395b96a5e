// Builds and keeps this node's part of the trees: JOINs and Leaves, parents and children, and the
// path from the root. What it knows of each group is in the GroupTable (state/group.hpp).
//
// Tree handles the messages and changes the groups. Its own state is in these parts:
//
//   JoinWaiters   the callers of join() that wait for their result
//   JoinSender    the JOINs that this node sends, and their retries
//   Farewells     the delayed Leaves to former parents
//   StrayLimiter  the rate of answers to peers that wrongly take this node for their child
//   TreeAccess    the right to join
//
// A part of a Scribe node. Not thread-safe.
#pragma once

#include <algorithm>
#include <vector>

#include <boost/system/error_code.hpp>

#include <canopy/error.hpp>

#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/state/group_table.hpp"
#include "overlay/scribe/tree/farewells.hpp"
#include "overlay/scribe/tree/join_sender.hpp"
#include "overlay/scribe/tree/join_waiters.hpp"
#include "overlay/scribe/tree/stray_limiter.hpp"
#include "overlay/scribe/tree/tree_access.hpp"

namespace canopy::scribe {

class Tracking;

// The error of a join or creation that a peer has no room for.
boost::system::error_code no_room_for_group();

class Tree {
 public:
  // Lets the parts above Tree react to changes. Calls are synchronous and may re-enter Tree.
  struct Listener {
    virtual ~Listener() = default;
    virtual void membership_begins(Group& group, const Id& id) = 0;
    // If it returns false, the join waits for complete_joins().
    virtual bool admits_join(const Group& group, const Id& id) = 0;
    virtual void child_joins(Group& group, const wire::GroupJoin& join) = 0;
    virtual void child_acknowledged(Group& group, const Id& id, PeerRef child) = 0;
    virtual void child_removed(Group& group, PeerRef child) = 0;
    virtual void attached(Group& group, const wire::JoinAck& ack) = 0;
    virtual void leaves_parent(const Id& id) = 0;
    // This node has its place in the tree, or the way to the root has changed.
    virtual void path_known(Group& group, const Id& id) = 0;
    // This node looked for a parent, but is itself the closest to the group's id.
    virtual void reached_root(const Id& id) = 0;
    // This root has neither a member nor a child. Unless they have `left`, they may come back.
    virtual void root_is_empty(const Id& id, bool left) = 0;
    virtual void table_is_full() = 0;
    // Whether ordered groups are waiting for the majority, which takes as long as a join may.
    virtual bool awaits_majority() = 0;
    // The group was deleted. Its member is about to be detached.
    virtual void stream_ends(Group& group, const wire::JoinRefused& end) = 0;
    // This node was given an older access list than the one it has.
    virtual void has_newer_list(const Group& group, const Id& id) = 0;
  };

  Tree(Environment& core, GroupTable& table, Listener& listener, Tracking& tracking)
      : core_(core),
        table_(table),
        listener_(listener),
        tracking_(tracking),
        access_(core, table,
                [this](Group& group, const Id& id, PeerRef peer) { lose_child(group, id, peer); }) {
  }

  // --- The node's own membership ---
  // `key`: of a token, to be shown where the group asks for one.
  void join(const wire::GroupName& name, const TokenKey& key, Completion done);
  void leave(const Id& id);
  // Completes the joins that wait, if this node is in the tree and the listener admits them.
  void complete_joins(const Id& id);
  bool has_waiting_joins(const Id& id) const { return waiters_.contains(id); }

  // --- JOINs of others ---
  enum class Outcome { handled, pass_on };
  // `may_pass_on`: the JOIN can go on towards the root from here.
  Outcome on_join(const wire::GroupJoin& join, bool may_pass_on);
  // For this node alone: taken or refused.
  void on_direct_join(PeerRef from, const wire::GroupJoin& join);

  // --- Messages ---
  void on_join_ack(PeerRef from, const wire::JoinAck& ack);
  void on_join_refused(PeerRef from, const wire::JoinRefused& refusal);
  void on_leave(PeerRef from, const wire::Leave& leave);
  void on_orphaned(PeerRef from, const wire::Orphaned& orphaned);
  void on_access_update(PeerRef from, const wire::AccessUpdate& update);
  void on_access_claim(PeerRef from, const wire::AccessClaim& claim) {
    if (access_.on_claim(from, claim)) prune(claim.group);
  }
  void on_root_path(PeerRef from, const wire::RootPathUpdate& update);
  // A peer takes this node for its child in a group, and is told that it is not;
  // of a flood of such messages, not each is answered.
  void answer_stray(PeerRef from, const Id& id);
  void disclaim(PeerRef from, const Id& id);
  // A multicast has come; for the first time, if it is fresh.
  void on_multicast(const Group& group, const Id& id, PeerRef from, bool fresh) {
    farewells_.on_multicast(core_, group, id, from, fresh);
  }

  // --- Lost neighbours ---
  enum class Loss {
    silent,  // may be slow: what it sends still counts, and it is told
    told,    // it says itself that it is none, or no more for long
    failed,
  };
  // Every group of this parent looks for another one, within `spread`.
  void parent_lost(PeerRef peer, Loss loss, Duration spread);
  // In one group.
  void give_up_parent(const Id& id, PeerRef peer, Loss loss);
  void child_lost(PeerRef peer);
  // The child has not been heard from for too long, in these groups.
  void strike_children(const std::vector<Id>& groups, PeerRef peer);
  // One edge only: the child is dead, or found by repair to be none.
  void strike_child(const Id& id, PeerRef peer, Loss loss);
  void tell_path(PeerRef child, const Id& id);

  // --- For Roots ---
  // The group, in this node's tables from now on; null if there is no room.
  Group* enter(const Id& id, const wire::GroupName& name);
  // The group has become in_tree(): children and members learn it.
  void settled(const Id& id, bool path_changed);
  void look_for_parent(const Id& id, Duration delay, Way way = Way::usual);
  // Parts with the parent, because this node becomes the root.
  void release_parent(Group& group, const Id& id);
  // This node is no root any more, and below the peer that is one now.
  void step_down_below(Group& group, const Id& id, PeerRef root);
  // The peer is a child without having sent a JOIN: an old root.
  void adopt_old_root(const Id& id, PeerRef peer);
  // Asks the peer to be this node's parent instead of the present one, which
  // serves it until the JoinAck has come and the streams overlap.
  void ask_candidate(const Id& id, PeerRef candidate, std::uint32_t entries);
  // The list of the group in this life, which this node goes by from now on, and its
  // children; but what it has of a later life, or as a later version, it keeps.
  void take_list(Group& group, const Id& id, const wire::AccessRef& list, std::uint32_t life);
  // Tells the subtree if the group has become durable, so that later subscriptions read its log.
  void set_durable(Group& group, const Id& id, bool durable);
  // This node's membership ends if the list does not allow it.
  void check_membership(const Id& id);
  // The group cannot be: everybody below is told, the membership ends.
  void fail(const Id& id, wire::JoinRefusal reason);
  // Leaves the tree if nothing keeps this node in it.
  void prune(const Id& id, bool after_leave = false);

  // Sends the JOINs that answers have made room for.
  void send_waiting_joins();
  void activated();
  void depart();
  void leave_all();  // whoever is still served
  void tick();
  MonoTime next_deadline() const {
    return std::min({joins_.next_deadline(), farewells_.next_deadline(), waiters_.next_deadline(),
                     access_.next_deadline()});
  }

 private:
  void look_elsewhere(const Id& id);  // after a loop
  void look_for_room(Group& group, const Id& id);
  void send_join(const Id& id);
  void retry_join(const Id& id);
  bool has_room_for(const wire::GroupJoin& join, const Group& group) const;
  void part_with_parent(Group& group, const Id& id, std::uint32_t nonce);
  void acknowledge(Group& group, const Id& id, Child& child);
  void forget_acknowledgement(const Group& group, const Id& id, Child& child);
  void remove_child(Group& group, const Id& id, PeerRef peer);
  void lose_child(Group& group, const Id& id, PeerRef peer);
  void refuse(const wire::GroupJoin& join, wire::JoinRefusal reason);
  void dissolve(wire::JoinRefused refusal);

  // --- Access ---
  void end_membership(const Id& id, errc reason);
  void on_denied(const Id& id);
  void dropped_by_parent(Group& group, const Id& id);
  // Of the edge to this child, as told_path_hash is another than before.
  void change_path_hash(const Group& group, const Id& id, const Child& child, std::uint64_t before);

  void send_leave(PeerRef to, const Id& id, std::uint32_t nonce);
  void send_leave(PeerRef to, const Id& id, std::uint32_t nonce, wire::LeaveReason reason);
  void plan_farewell(Group& group, const Id& id);
  void say_farewell(Group& group, const Id& id);
  wire::Peers nearest(const wire::Peers& path) const;
  wire::Peers path_below(const Group& group) const;
  Edge edge_above(const Group& group, const Id& id) const;  // to the parent
  void tell_path_if_changed(Group& group, const Id& id);
  void path_changed(Group& group, const Id& id, const wire::Peers& before);
  void tell_children_path(Group& group, const Id& id);
  void forget_parent(Group& group, const Id& id);
  void note_arrival(Group& group, const Id& id);
  void drop_looped_parent(Group& group, const Id& id);
  void lose_parent(Group& group, const Id& id, Loss loss, Duration spread);
  void send_off(Group& group, const Id& id, PeerRef peer);
  void refuse_pending_ancestors(Group& group, const Id& id);
  void tell_end(const Id& id, boost::system::error_code error);
  void give_up_join(const Id& id);

  Environment& core_;
  GroupTable& table_;
  Listener& listener_;
  Tracking& tracking_;
  TreeAccess access_;
  JoinWaiters waiters_;
  JoinSender joins_;
  Farewells farewells_;
  StrayLimiter strays_;
};

}  // namespace canopy::scribe
