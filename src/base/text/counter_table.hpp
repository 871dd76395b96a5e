// The counters whose rise is a warning: they count lost messages, or work that a limit has refused
// or degraded. A counter that rises in routine events, such as a restart, does not belong here.
// One table covers every part of the daemon.
#pragma once

#include <span>
#include <string_view>

namespace canopy {

struct WatchedCounter {
  std::string_view name;   // as in `canopy status --counters`
  std::string_view check;  // one of check_names
  std::string_view event;  // what has happened
  std::string_view remedy;
};

std::span<const WatchedCounter> watched_counters();

}  // namespace canopy
