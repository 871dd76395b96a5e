// Decides when this node sends its Leave to a former parent (Group::untold_parent()).
//
// When a node changes parents, messages that were sent before the new parent knew of it are still
// on their way through the old one. The Leave is therefore delayed until the two streams are seen
// to overlap, or the old one has dried up. Such a delayed Leave is called a farewell. The owner
// sends it, and must cancel() it before it erases the group.
//
// A part of Tree, which passes its Environment in to keep each node small. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "overlay/scribe/common/environment.hpp"
#include "overlay/scribe/state/group.hpp"

namespace canopy::scribe {

class Farewells {
 public:
  // Call it when the group has got a new parent, or this node becomes its root. Returns false if
  // a Leave is owed and cannot be delayed, because timers are off (Config::maintenance).
  bool plan(Environment& core, Group& group, const Id& id) {
    welcome_former_parent(core, group);
    if (!group.untold_parent()) return true;
    return core.start_timer(timers_, id, dried_up_at(core));
  }

  // A multicast has arrived. It is `fresh` unless this node has seen it before.
  void on_multicast(Environment& core, const Group& group, const Id& id, PeerRef from, bool fresh) {
    const PeerRef former = group.untold_parent();
    if (!former || !timers_.contains(id)) return;
    if (!fresh) {
      // The streams overlap. Links keep their order, so all earlier messages have arrived, and all
      // later ones will come from the new parent.
      timers_.schedule(id, core.now());
    } else if (from == former) {
      timers_.schedule(id, std::min(dried_up_at(core), group.former_welcome_until()));
    }
    core.wake_at(timers_.next());
  }

  // Returns the groups whose farewell is due, unless postpone_if_behind() says otherwise.
  std::vector<Id> take_due(MonoTime now) { return timers_.take_due(now); }

  // Over full links, the former parent may be far behind the new one. Only it can send what lies
  // between them, so it is kept until that has arrived or has been reported as lost. Returns
  // whether the farewell has been postponed for this reason.
  bool postpone_if_behind(Environment& core, Group& group, const Id& id) {
    const std::uint64_t number = group.serves_as_root() ? group.last_number : group.attached_number;
    if (!group.losses || group.order || !group.losses->awaits_up_to(number)) return false;
    welcome_former_parent(core, group);
    core.start_timer(timers_, id, dried_up_at(core));
    return true;
  }

  bool is_planned(const Id& id) const { return timers_.contains(id); }
  void cancel(const Id& id) { timers_.cancel(id); }
  MonoTime next_deadline() const { return timers_.next(); }

 private:
  // A former parent that has been silent for a quarter of a heartbeat interval has nothing left.
  static MonoTime dried_up_at(const Environment& core) {
    return core.now() + core.answer_time(core.config.heartbeat_interval / 4);
  }
  static void welcome_former_parent(const Environment& core, Group& group) {
    group.welcome_former_until(core.now() + core.answer_time(core.config.heartbeat_interval));
  }

  DeadlineSet<Id> timers_;
};

}  // namespace canopy::scribe
