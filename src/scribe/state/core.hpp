// The environment together with the group table, for the parts of a Scribe node that work on trees.
// Other parts take only the Environment. Core refers to none of the parts. Not thread-safe.
#pragma once

#include "scribe/common/environment.hpp"
#include "scribe/common/time_left.hpp"
#include "scribe/state/group_table.hpp"

namespace canopy::scribe {

struct Core : Environment, GroupTable {
  Core(const Config& configuration, pastry::Pastry& pastry_below, wire::Env& host, Events& users)
      : Environment{configuration, pastry_below, host, users},
        GroupTable(static_cast<Environment&>(*this)) {}

  // This process was stopped, since it did something last.
  void stalled() {
    clock.record_stall(now());
    // Children may have moved, and a parent may have given this node up.
    for (auto& [id, group] : groups) unsettle(group, id);
  }
  // Notices by itself, too: what Pastry has to do next may be long after that.
  void look_at_clock() {
    if (!clock.overslept(now())) return;
    clock.clear_wake();
    stalled();
  }
  // Of a time that was left when a message was sent that has come now, or came then.
  std::uint32_t left_of(std::uint32_t within_ms) { return left_of(within_ms, now()); }
  std::uint32_t left_of(std::uint32_t within_ms, MonoTime came) {
    look_at_clock();
    if (within_ms == 0 || !clock.is_stale(came)) return within_ms;
    return left_after(within_ms, clock.stale_by());
  }
};

}  // namespace canopy::scribe
