// Keeps a publisher from asking for a group's path again at once after one has ended or been
// refused. The delay doubles each time, from half a heartbeat to 16 heartbeats, and starts again
// once the group has been forgotten. No I/O and no clock. Not thread-safe.
#pragma once

#include <algorithm>

#include "base/find.hpp"
#include "base/time.hpp"
#include "overlay/scribe/common/id_map.hpp"

namespace canopy::scribe::direct {

class AskDelays {
 public:
  // The number of groups that are remembered, including those whose delay is over.
  std::size_t size() const noexcept { return delays_.size(); }
  bool empty() const noexcept { return delays_.empty(); }

  bool is_delayed(const Id& group, MonoTime now) const {
    const Delay* delay = find_mapped(delays_, group);
    return delay && now < delay->until;
  }

  void start(const Id& group, MonoTime now, Duration heartbeat) {
    Delay& delay = delays_[group];
    delay.length = std::clamp(2 * delay.length, heartbeat / 2, longest_heartbeats * heartbeat);
    delay.until = now + delay.length;
  }

  // Forgets the groups whose delay has been over for ten heartbeats.
  void forget_old(MonoTime now, Duration heartbeat) {
    boost::unordered::erase_if(delays_, [&](const auto& entry) {
      return now > entry.second.until + remembered_heartbeats * heartbeat;
    });
  }

 private:
  static constexpr int longest_heartbeats = 16;
  static constexpr int remembered_heartbeats = 10;

  struct Delay {
    MonoTime until = {};
    Duration length = {};
  };

  IdHashMap<Delay> delays_;
};

}  // namespace canopy::scribe::direct
