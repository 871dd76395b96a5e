// What a part of a Scribe node needs from its surroundings: configuration, time, timers, the
// network and the application. It gives no access to the trees. Not thread-safe.
#pragma once

#include "pastry/pastry.hpp"
#include "scribe/common/access_control.hpp"
#include "scribe/common/config.hpp"
#include "scribe/common/counters.hpp"
#include "scribe/common/deadline_set.hpp"
#include "scribe/common/events.hpp"
#include "scribe/common/stall_clock.hpp"
#include "scribe/common/upcalls.hpp"
#include "wire/env.hpp"

namespace canopy::scribe {

struct Environment {
  const Config& config;
  pastry::Pastry& pastry;
  wire::Env& env;
  Events& events;
  const PeerRef self = pastry.self();

  Counters counters{};
  Upcalls upcalls{};
  AccessControl access{config, env, self};
  StallClock clock{pastry.config().probe_timeout};
  bool departing = false;
  std::uint64_t last_sequence = 0;  // of the message ids that this node has assigned

  MonoTime now() const { return env.now(); }
  // Reserves `count` consecutive ids and returns the last.
  wire::MessageId next_message_id(std::uint32_t count = 1) {
    const PeerDescriptor& descriptor = env.peers()[self];
    return {descriptor.id, descriptor.incarnation, last_sequence += count};
  }

  void send(PeerRef to, wire::Message message) const { pastry.send(to, std::move(message)); }

  // If the round trip is unknown, starts measuring it for later calls.
  std::optional<Duration> round_trip_to(PeerRef peer) const {
    const auto known = pastry.round_trip(peer);
    if (!known && config.maintenance) pastry.measure(peer);
    return known;
  }

  // Requests a tick, even if Config::maintenance is off.
  void wake_at(MonoTime deadline) {
    if (deadline == never) return;
    clock.expect_wake(deadline);
    env.wake_at(deadline);
  }
  // Starts a timer for a retry, timeout or refresh and returns its deadline. If Config::maintenance
  // is off, such timers do not run and the result is `never`.
  MonoTime start_timer(MonoTime deadline) {
    if (!config.maintenance) return never;
    wake_at(deadline);
    return deadline;
  }
  // The same for one key of a set of timers.
  template <class Key>
  void start_timer(DeadlineSet<Key>& timers, const Key& key, MonoTime deadline) {
    if (!config.maintenance) return;
    timers.schedule(key, deadline);
    wake_at(timers.next());
  }
};

}  // namespace canopy::scribe
