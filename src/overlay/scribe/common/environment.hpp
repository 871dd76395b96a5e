// What a part of a Scribe node needs from its surroundings: configuration, time, timers, the
// network and the application. It gives no access to the trees. Not thread-safe.
#pragma once

#include <algorithm>

#include "base/boot_mark.hpp"
#include "base/lazy.hpp"
#include "overlay/pastry/pastry.hpp"
#include "overlay/scribe/common/access_control.hpp"
#include "overlay/scribe/common/chores.hpp"
#include "overlay/scribe/common/config.hpp"
#include "overlay/scribe/common/counters.hpp"
#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/common/deadline_set.hpp"
#include "overlay/scribe/common/events.hpp"
#include "overlay/scribe/common/ring_changes.hpp"
#include "overlay/scribe/common/stall_clock.hpp"
#include "overlay/scribe/common/time_left.hpp"
#include "overlay/scribe/common/upcalls.hpp"
#include "overlay/wire/env.hpp"

namespace canopy::scribe {

struct Environment {
  const Config& config;
  pastry::Pastry& pastry;
  wire::Env& env;
  Events& events;
  std::function<void()> on_stall;  // stalled() calls it.
  const PeerRef self = pastry.self();

  Counters counters{};
  Upcalls upcalls{};
  Chores chores{};
  AccessControl access{config, env, self};
  StallClock clock{pastry.config().probe_timeout};
  std::unique_ptr<Crowding> crowding{};  // crowding_of() creates it.
  RingChanges ring_changes{};
  bool departing = false;
  // An application's subscriber with the policy `drop` has been here. This is never reset.
  bool has_had_dropping_subscribers = false;
  std::uint64_t last_sequence = 0;  // The latest one that this node has put in a message id.

  MonoTime now() const { return env.now(); }
  std::uint64_t boot_mark_of(PeerRef peer) const {
    return boot_mark(env.peers()[peer].id, env.peers()[peer].incarnation);
  }
  // Returns this node or the leaf that has the boot mark, or no peer.
  PeerRef live_peer(std::uint64_t mark) const {
    for (const pastry::Leaf& leaf : pastry.leaf_set().all())
      if (boot_mark_of(leaf.peer) == mark) return leaf.peer;
    return boot_mark_of(self) == mark ? self : PeerRef{};
  }
  // Reserves `count` consecutive ids and returns the last.
  wire::MessageId next_message_id(std::uint32_t count = 1) {
    const PeerDescriptor& descriptor = env.peers()[self];
    last_sequence += count;
    return {descriptor.id, descriptor.incarnation, last_sequence};
  }

  template <class Message>
  void send(PeerRef to, Message&& message) const {
    pastry.send(to, std::forward<Message>(message));
  }

  // If the round trip is unknown, starts measuring it for later calls.
  std::optional<Duration> round_trip_to(PeerRef peer) const {
    const auto known = pastry.round_trip(peer);
    if (!known && config.maintenance) pastry.measure(peer);
    return known;
  }

  // These lengthen a configured time in a ring with long round trips (pastry/round_trips.hpp).
  Duration answer_time(Duration least) const { return least + pastry.round_trips().for_answer(); }
  Duration operation_time(Duration least) const {
    return least + pastry.round_trips().for_operation();
  }
  Duration retry_interval() const { return answer_time(config.request_retry_interval); }

  // This process was suspended since it was last active.
  void stalled() {
    clock.record_stall(now());
    on_stall();
  }
  // Detects a stall without Pastry, whose next timer may be much later.
  void look_at_clock() {
    if (!clock.overslept(now())) return;
    clock.clear_wake();
    stalled();
  }
  // Returns what remains of a message's timeout, given that the message may have waited in a
  // socket during a stall. A timeout of 0 means that there is none.
  std::uint32_t left_of(std::uint32_t within_ms) { return left_of(within_ms, now()); }
  std::uint32_t left_of(std::uint32_t within_ms, MonoTime arrival) {
    look_at_clock();
    if (within_ms == 0 || !clock.is_stale(arrival)) return within_ms;
    return left_after(within_ms, clock.stale_by());
  }

  // Requests a tick, even if Config::maintenance is off.
  void wake_at(MonoTime deadline) {
    if (deadline == never) return;
    // Work that is overdue because it is done in slices is no sign of a stall.
    clock.expect_wake(std::max(deadline, now()));
    env.wake_at(deadline);
  }

  // Calls `step` for each item: for the first ones now, and for the others in later ticks.
  template <class Item, class Step>
  void in_slices(std::vector<Item> items, Step step) {
    chores.start(std::move(items), std::move(step), now());
    wake_at(chores.next_deadline());
  }

  // --- Retries, timeouts and refreshes. They never fall due if Config::maintenance is off. ---

  MonoTime due_at(MonoTime deadline) const { return config.maintenance ? deadline : never; }
  bool is_due(MonoTime deadline) const { return now() >= due_at(deadline); }
  MonoTime due_after(Duration delay, double jitter) const {
    return config.maintenance ? now() + env.random().jittered(delay, jitter) : never;
  }
  // Requests a tick, and returns the deadline that the caller is to store.
  MonoTime start_timer(MonoTime deadline) {
    wake_at(due_at(deadline));
    return due_at(deadline);
  }
  // Starts one of a set of timers, and returns whether it runs.
  template <class Key>
  bool start_timer(DeadlineSet<Key>& timers, const Key& key, MonoTime deadline) {
    if (!config.maintenance) return false;
    timers.schedule(key, deadline);
    wake_at(timers.next());
    return true;
  }
};

inline Crowding& crowding_of(Environment& core) {
  return get_or_make(core.crowding, core.config, core.pastry, core.env);
}
inline bool is_crowded(const Environment& core) {
  return core.crowding && core.crowding->is_crowded();
}

}  // namespace canopy::scribe
