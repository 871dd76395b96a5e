// Keeping both ends of every tree edge of one mind: heartbeats, silence, and the
// exchange of group sets where hashes differ. A parent that stops in the middle
// of traffic, and does not answer either, is left before its heartbeats are missed.
//
// The child's word decides: an entry that the child does not know is struck, a
// child that the parent does not know looks for a parent again.
// A part of a Scribe node. Not thread-safe.
#pragma once

#include <vector>

#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class MemberCounts;
class Tree;

class Repair {
 public:
  Repair(Environment& core, GroupTable& table, Tree& tree, MemberCounts& counts)
      : core_(core), table_(table), tree_(tree), counts_(counts) {}

  // Returns whether the sender has newly missed multicasts from this node.
  [[nodiscard]] bool on_heartbeat(PeerRef from, const wire::TreeHeartbeat& heartbeat);
  void on_page(PeerRef from, const wire::GroupSetPage& page);
  void tick();
  MonoTime next_deadline() const { return core_.due_at(table_.neighbors.next_deadline()); }

 private:
  void send_heartbeat(PeerRef to);
  void ask(PeerRef parent);
  void leave_early(PeerRef parent);
  std::vector<Id> groups_below(PeerRef parent) const;
  void doubt(PeerRef parent);
  void send_pages(PeerRef to, Side side);
  std::vector<Id> shared_groups(PeerRef peer, Side side,
                                const wire::GroupSetPage* range = nullptr) const;
  void settle_as_parent(PeerRef child, const wire::GroupSetPage& page);
  void settle_as_child(PeerRef parent, const wire::GroupSetPage& page);

  Environment& core_;
  GroupTable& table_;
  Tree& tree_;
  MemberCounts& counts_;
};

}  // namespace canopy::scribe
