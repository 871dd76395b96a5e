// Ordered groups: one order of all messages per epoch, and every loss either
// filled or told.
//
// The root gives each message its position. Every node of the tree takes
// positions in order only (OrderStream), passes them on in order, and keeps the
// recent ones. Whoever misses some asks its parent, who gives them from its
// history or asks upward for them; so a re-JOIN, which tells how far the child
// has got, costs nothing but time. What nobody has any more is told down the
// tree as LostUpTo, and to members as a gap.
//
// A root that takes over begins a new epoch, larger than all it knows of. If the
// old one handed over, the new one's start says where the old order ended, and
// nothing is missing; else members are told a gap of unknown end.
//
// A message that a later root sequences again is passed on under its new
// position, for there is only one order; members that have had it do not get it
// twice. Nor does anybody get it behind a later one of the same publisher: a root that
// knows of that one gives it no place, and under another's it is told as a gap.
// A part of a Scribe node. Not thread-safe.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <vector>

#include "overlay/scribe/common/deadline_set.hpp"
#include "overlay/scribe/flow/flow_control.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class LazyRecovery;
class Tracking;
class Tree;

// What a new root knows about the messages after the position from which it continues.
enum class Succession : std::uint8_t {
  handover,      // there are none, unless a higher epoch is known
  rival_unused,  // there are none
  whole,         // none of them was acknowledged
  uncertain,     // there may be some, so members get a gap after that position
};

class Ordering {
 public:
  // A publish has got its position; or has had one before, which is none if it
  // is not known any more.
  using Placed = std::function<void(const wire::Publish& publish, const wire::Position& position)>;

  // What Ordering needs from this node's role as a group's root.
  struct Root {
    virtual ~Root() = default;
    // The peers that handed the group over to this node, and that it is handing it to; may be
    // empty.
    virtual PeerRef predecessor(const Id& id) const = 0;
    virtual PeerRef successor(const Id& id) const = 0;
    virtual void epoch_overtaken(const Id& id) = 0;
    virtual bool may_be_replaced(const Id& id) const = 0;
    virtual wire::Position recovered(const Id& id) const = 0;
  };

  Ordering(Environment& core, GroupTable& table, LazyRecovery& recovery, Tree& tree, Root& root,
           Tracking& tracking, FlowControl& flow, Placed placed)
      : core_(core),
        table_(table),
        recovery_(recovery),
        tree_(tree),
        root_(root),
        tracking_(tracking),
        flow_(flow),
        placed_(std::move(placed)) {}

  // --- For Tree ---
  static void begin_membership(Group& group);
  // The child has joined, with this position.
  void on_join(Group& group, const Id& id, const wire::GroupJoin& join);
  // It was told that it is in the tree.
  void acknowledged(Group& group, const Id& id);
  void child_removed(Group& group, PeerRef child);
  // A parent has acknowledged this node.
  void attached(Group& group, const Id& id, const wire::Position& position);
  // The group was deleted: delivers what is held back, and reports the rest as gaps.
  void close(Group& group, const wire::JoinRefused& end);

  // --- Messages ---
  // `from` is empty for a multicast that a relay plan has delivered.
  void on_item(PeerRef from, OrderItem item);
  void on_latest(PeerRef from, const wire::LatestPosition& latest);
  void on_refill_request(PeerRef from, const wire::RefillRequest& request);

  // Fetches what lies between `after` and this node's history, for Events::replayed.
  void replay(const Id& id, const wire::Position& after);

  // --- For Roots ---
  // This node, the root, begins an epoch above this and all that it has heard
  // of. `closed`: the old root's last position, if it is known.
  std::uint64_t begin_epoch(Group& group, const Id& id, std::uint64_t known_epoch,
                            const wire::Position& closed, Succession succession);
  // How far a failed root's order can be continued, judging by this node and the children that
  // have joined it, and the child that has the part which this node lacks.
  struct Recovery {
    wire::Position end;
    PeerRef source;
  };
  static Recovery recoverable(const Group& group, std::uint64_t checked_epoch = UINT64_MAX);
  // No message gets a place any more: the group is being handed over.
  void freeze(Group& group);
  // This node is not the root any more, and gives no positions.
  void resign(Group& group);
  // The last position given.
  wire::Position last_position(const Id& id) const;
  // Passes the history on. If no other peer of the tree has it, this node also stays in the tree
  // for as long as it is kept, because the new root may fail before absent subscribers have
  // resumed.
  void handed_over(Group& group, const Id& id, PeerRef to);

  // The group is not ordered any more.
  void drop(Group& group, const Id& id);

  // --- At the root ---
  static bool serves(const Group& group);
  void serve(Group& group, const Id& id, const wire::Publish& publish);

  void tick();
  MonoTime next_deadline() const {
    return std::min({timers_.next(), pass_timers_.next(), stay_timers_.next()});
  }

 private:
  GroupOrder& ensure(Group& group, const Id& id);
  void tell_highest(const Group& group, const Id& id, const wire::Position& known);
  PeerRef upstream(const Group& group, const Id& id) const;
  Duration patience(const Group& group) const;
  bool acceptable(const Group& group, const Id& id, PeerRef from) const;

  void advance(Group& group, const OrderStream::Steps& steps, PeerRef from);
  void deliver(GroupOrder& order, const Id& id, const OrderStream::Step& step, bool member);
  void start(Group& group, const Id& id, const wire::Position& position);
  void miss(const Id& id, const Missed& missed, bool member);
  void forward(Group& group, const OrderItem& item, PeerRef except);
  bool relay(Group& group, const OrderItem& item);
  void track(Group& group, const OrderItem& item, PeerRef from);
  void answer_old(const Group& group, const OrderItem& item, PeerRef from);

  void heard_of(Group& group, const Id& id, const wire::Position& position);
  void place(const Id& id, const wire::Publish& publish, const wire::Position& position);

  void review(Group& group, const Id& id);
  void watch_hole(Group& group);
  void close_hole(Group& group, const Id& id);
  void refill(Group& group, const Id& id);
  void give(const Refill& owed, const OrderItem& item);
  bool send_batch(GroupOrder& order, Refill& owed);
  void fetch(Group& group, const Id& id);
  void give_up_fetch(GroupOrder& order, const Id& id);
  void remind(Group& group, const Id& id);
  void pass_history(const Group& group, PeerRef to);
  void continue_passing(const Id& id);
  void end_stay(const Id& id);
  void expire(GroupOrder& order);
  void look_at(Group& group, const Id& id);
  void schedule(GroupOrder& order, const Id& id);

  Environment& core_;
  GroupTable& table_;
  LazyRecovery& recovery_;
  Tree& tree_;
  Root& root_;
  Tracking& tracking_;
  FlowControl& flow_;
  Placed placed_;
  DeadlineSet<Id> timers_;
  // The rest of a history that is on its way to the group's new root.
  struct Passing {
    PeerRef to;
    std::deque<wire::Message> items;  // the newest first
    MonoTime give_up_at;
  };
  std::map<Id, Passing> passing_;
  DeadlineSet<Id> pass_timers_;
  DeadlineSet<Id> stay_timers_;  // for the end of Group::keeps_history
};

}  // namespace canopy::scribe
