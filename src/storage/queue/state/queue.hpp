// A queue that is loaded: its definition, its counters, and what its leader
// knows of its messages. Belongs to the catalogue.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>

#include "storage/queue/api/activity.hpp"
#include "storage/queue/format/counters.hpp"
#include "storage/queue/format/definition.hpp"
#include "storage/queue/policy/policy.hpp"
#include "storage/queue/state/delay_counter.hpp"
#include "storage/queue/state/fifo_messages.hpp"
#include "storage/queue/state/standard_messages.hpp"
#include "storage/queue/validation/attributes.hpp"

namespace canopy::queue {

struct Queue {
  Queue(Definition from, const Counters& counted, const Limits& limits, const store::Reader& reader,
        Millis now);

  // After a change of its attributes.
  void read_settings(const Limits& limits);
  // Counts the messages that are still delayed. The count is only reported, so it may stop short
  // after reading `bytes_max`.
  void count_delayed(const store::Reader& reader, Millis now, std::size_t bytes_max);

  QueueNumber number() const { return definition.number; }
  QueueNumber handle_number() const {
    return definition.cluster.handle_number != 0 ? definition.cluster.handle_number : number();
  }
  bool fifo() const { return settings.fifo; }

  std::size_t in_flight(Millis now) {
    return fifo_messages ? fifo_messages->in_flight(now) : standard_messages->in_flight(now);
  }
  std::uint64_t visible(Millis now);
  std::optional<Millis> next_available(Millis now) {
    return fifo_messages ? fifo_messages->next_available() : standard_messages->next_available(now);
  }
  Position head() const {
    return fifo_messages ? fifo_messages->head() : standard_messages->head();
  }
  // Nothing of it is only in memory.
  bool idle() const {
    return !dirty && moving == 0 &&
           (fifo_messages ? fifo_messages->idle() : standard_messages->idle());
  }

  Definition definition;
  Settings settings;
  std::optional<Policy> policy;
  Counters counters;
  bool dirty = false;  // counters are not in the store
  DelayCounter delayed;
  std::unique_ptr<StandardMessages> standard_messages;  // one of the two
  std::unique_ptr<FifoMessages> fifo_messages;

  // Known to the leader alone.
  std::uint64_t moving = 0;  // messages on the way out, not delivered yet
  bool being_swept = false;  // housekeeping is on the way
  std::string swept_upto;    // message group
  std::uint64_t swept_lane = 0;
  Millis swept_oldest = 0;                // of the messages that this round of sweeps has kept
  std::list<QueueNumber>::iterator used;  // place in the catalogue's order of use
  // Messages since the queue was loaded, for monitoring.
  std::uint64_t sent = 0;
  std::uint64_t received = 0;
  std::uint64_t deleted = 0;
  Activity activity;
};

}  // namespace canopy::queue
