// Counts a best-effort tree's multicasts, so that its members notice when some are missing.
//
// The root numbers its multicasts, and every tree node follows the numbers in a LossMeter. A node
// learns where to start from its JoinAck, so it also notices the loss of the first message after
// joining. After a repair or a change of root, parents announce their number, so it notices the
// loss of the last one too.
//
// A missing number only prompts a member to read the ledger (../recovery/receiver.hpp). It is
// reported only in groups without recovery, whose users repair a loss themselves. Not thread-safe.
#pragma once

#include "overlay/scribe/common/deadline_set.hpp"
#include "overlay/scribe/flow/flow_control.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class LazyRecovery;

class LossReports {
 public:
  LossReports(Environment& core, GroupTable& table, LazyRecovery& recovery, const FlowControl& flow)
      : core_(core), table_(table), recovery_(recovery), flow_(flow) {}

  // This node, the root, starts numbering. `previous` is the last number of a root that handed
  // over; with 0, members are told that they may have missed messages.
  void begin_reign(Group& group, const Id& id, std::uint64_t previous = 0);
  // Tells the children at once if the latest reign began with a handover.
  void announce_reign(const Id& id);
  // Assigns the next numbers to the message.
  void number(Group& group, wire::Multicast& message);

  LazyRecovery& recovery() const noexcept { return recovery_; }
  // Returns how far this node has got in the numbers. It is empty for an ordered group.
  static wire::StreamState state(const Group& group);
  // Forgets the losses from before this node became a member.
  void begin_membership(Group& group);
  void received(Group& group, const wire::Multicast& message);
  // The messages up to `stream.latest` have been sent, so any that do not arrive are lost.
  void expect(Group& group, const Id& id, const wire::StreamState& stream);
  void on_update(PeerRef from, const wire::StreamUpdate& update);
  // The group was deleted: reports everything that is still missing.
  void close(Group& group, const wire::JoinRefused& end);
  // Messages to this peer may have been lost, with its connection or as its EdgeTally shows.
  void link_broken(PeerRef peer);
  // Reports the loss to this node's member, if there is one, without trying to recover it.
  void tell_now(const Group& group, const Id& id, std::uint64_t count, LossCause cause);
  // The children will be told this node's position in the next tick.
  void schedule_announcement(const Id& id);

  void tick();
  MonoTime next_deadline() const {
    return std::min({reports_.next(), announcements_.next(), repeats_.next()});
  }

 private:
  void schedule_report(Group& group, const Id& id);
  void tell(Group& group, const Id& id, std::uint64_t count, LossCause cause);
  void report(Group& group, const Id& id);
  void report_due(Group& group, const Id& id, MonoTime due);
  bool announce(const Id& id);
  // How long a missing message may still arrive through a former parent.
  Duration patience() const { return 2 * core_.config.heartbeat_interval; }

  Environment& core_;
  GroupTable& table_;
  LazyRecovery& recovery_;
  const FlowControl& flow_;
  std::uint64_t reigns_ = 0;       // This node has begun so many reigns, in all groups together.
  DeadlineSet<Id> reports_;        // The group's oldest missing message then counts as lost.
  DeadlineSet<Id> announcements_;  // The group's children are then told its position.
  DeadlineSet<Id> repeats_;        // The announcement is then repeated once, in case it was lost.
};

}  // namespace canopy::scribe
