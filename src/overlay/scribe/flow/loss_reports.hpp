// Tells the members of best-effort groups what they have missed, and why.
//
// The root numbers its multicasts, and every tree node follows the numbers in a LossMeter. A node
// learns where to start from its JoinAck, so it also notices the loss of the first message after
// joining. After a repair or a change of root, parents announce their position, so it notices the
// loss of the last one too. Not thread-safe.
#pragma once

#include "overlay/scribe/common/deadline_set.hpp"
#include "overlay/scribe/flow/flow_control.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class LossReports {
 public:
  LossReports(Environment& core, GroupTable& table, const FlowControl& flow)
      : core_(core), table_(table), flow_(flow) {}

  // This node, the root, starts numbering. `previous` is the last number of a root that handed
  // over; with 0, members are told that they may have missed messages.
  void begin_reign(Group& group, const Id& id, std::uint64_t previous = 0);
  // Tells the children at once if the latest reign began with a handover.
  void announce_reign(const Id& id);
  // Assigns the next numbers to the message.
  void number(Group& group, wire::Multicast& message);

  static wire::StreamState state(const Group& group);
  // Forgets the losses from before this node became a member.
  void begin_membership(Group& group);
  void received(Group& group, const wire::Multicast& message);
  void expect(Group& group, const Id& id, const wire::StreamState& stream);
  void on_update(PeerRef from, const wire::StreamUpdate& update);
  // The group was deleted: reports everything that is still missing.
  void close(Group& group, const wire::JoinRefused& end);
  // Messages to this peer may have been lost with its connection.
  void link_broken(PeerRef peer);

  void tick();
  MonoTime next_deadline() const {
    return std::min({reports_.next(), announcements_.next(), repeats_.next()});
  }

 private:
  void schedule_report(const Group& group, const Id& id);
  void report(Group& group, const Id& id);
  void report_due(Group& group, const Id& id, MonoTime due);
  void tell(const Group& group, const Id& id, std::uint64_t count, LossCause cause);
  void schedule_announcement(const Id& id);
  bool announce(const Id& id);
  // How long a missing message may still arrive through a former parent.
  Duration patience() const { return 2 * core_.config.heartbeat_interval; }

  Environment& core_;
  GroupTable& table_;
  const FlowControl& flow_;
  std::uint64_t reigns_ = 0;
  DeadlineSet<Id> reports_;
  DeadlineSet<Id> announcements_;
  DeadlineSet<Id> repeats_;
};

}  // namespace canopy::scribe
