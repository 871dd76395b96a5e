// Carries announcements and places down the Scribe tree, and reports up.
//
// The root needs no link to each peer, and only peers that the tree has admitted learn of a stream.
// All of this is soft state: the root announces the stream every round, and peers answer with the
// version of their place. Not thread-safe.
#pragma once

#include <functional>

#include "overlay/scribe/flow/flow_control.hpp"
#include "overlay/scribe/plan/planned_children.hpp"
#include "overlay/scribe/plan/relaying.hpp"

namespace canopy::scribe {

class Signalling {
 public:
  // Takes the reports about a stream that this node has started.
  using AtRoot = std::function<void(const PlanStream& stream, const wire::PlanEntry& entry)>;

  Signalling(Environment& core, GroupTable& groups, PlanTable& table, const FlowControl& flow,
             PlannedChildren& planned_children, Relaying& relaying, AtRoot at_root)
      : core_(core),
        groups_(groups),
        table_(table),
        flow_(flow),
        planned_children_(planned_children),
        relaying_(relaying),
        at_root_(std::move(at_root)) {}

  // Whether the child may learn of a stream: the tree has admitted it, and it knows relay plans.
  bool may_invite(const Group& group, const Child& child) const;
  void announce(PlanStream& stream, bool wants_reports);
  // Takes this node's own place, and passes the others to the children that lead to their peers.
  void hand_out(PlanStream& stream, const std::vector<wire::PlanPlace>& places);
  // Passes the entry towards the root, together with others that come shortly after it.
  void report(PlanStream& stream, const wire::PlanEntry& entry);

  void on_update(PeerRef from, const wire::PlanUpdate& update);
  void on_report(PeerRef from, const wire::PlanReport& received);
  void child_acknowledged(const Id& id, PeerRef child);

  // Takes lagging children out of the plan, and reports a change of this node's uplink.
  void review(PlanStream& stream);
  void send_due_reports(PlanStream& stream);

 private:
  void report_self(PlanStream& stream);

  Environment& core_;
  GroupTable& groups_;
  PlanTable& table_;
  const FlowControl& flow_;
  PlannedChildren& planned_children_;
  Relaying& relaying_;
  AtRoot at_root_;
};

}  // namespace canopy::scribe
