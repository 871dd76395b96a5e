// The events that wait in one subscription's queue, in the order of their arrival.
//
// They lie in two lanes, so that a full queue can drop its oldest event without searching for one
// that may be dropped. Their numbers merge the lanes again. The owner accounts for their size
// (queue_space.hpp). Not thread-safe.
#pragma once

#include <cstdint>
#include <utility>

#include "base/fifo.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"

namespace canopy::detail {

// An event, or a run of `count` messages (message_run.hpp).
struct QueuedEvent {
  Event event;
  std::size_t bytes = 0;
  std::uint64_t number = 0;  // from EventLanes::next_number()
  std::uint32_t count = 1;
  // For a best-effort run, the sequence is the loss number of its last message. For another event,
  // this is the subscriber's position once it has taken the event, or empty.
  StreamPosition position = {};
  SubscriptionReader::Keys keys = {};
  wire::CursorMark mark = {};  // of its last message
  bool extra = false;          // It is work that was handed back, and is exempt from the bounds.
  bool in_prefetch = false;    // Its messages count in ClientProgress::anycasts.
};

class EventLanes {
 public:
  using Lane = Fifo<QueuedEvent>;
  struct Contents {
    Lane droppable;
    Lane kept;
  };

  // Holds multicasts, a queue member's share, reports of losses, and the final Detached.
  Lane& droppable() noexcept { return lanes_.droppable; }
  // Holds what is never dropped: anycasts, work that was handed back, NoLast, Sync, RequestEnded.
  Lane& kept() noexcept { return lanes_.kept; }
  std::size_t kept_size() const noexcept { return lanes_.kept.size(); }
  bool empty() const noexcept { return lanes_.droppable.empty() && lanes_.kept.empty(); }

  // The numbers must rise within each lane. They start at 1, and never repeat.
  std::uint64_t next_number() noexcept { return ++last_number_; }

  // The lane that has the oldest event at its front. There must be an event.
  Lane& oldest_lane() noexcept {
    if (droppable().empty()) return kept();
    if (kept().empty()) return droppable();
    return kept().front().number < droppable().front().number ? kept() : droppable();
  }

  // Removes the events that `matches` accepts, and passes them to `take`, oldest first.
  template <class Matches, class Take>
  void extract_if(const Matches& matches, const Take& take) {
    Contents rest;
    while (!empty()) {
      Lane& lane = oldest_lane();
      if (matches(lane.front().event)) {
        take(lane.pop());
      } else {
        Lane& same_lane = &lane == &kept() ? rest.kept : rest.droppable;
        same_lane.push(lane.pop());
      }
    }
    lanes_ = std::move(rest);
  }

  // Removes the Lost events, which are all droppable, and passes them to `take`, oldest first.
  template <class Take>
  void extract_losses(const Take& take) {
    Lane& lane = droppable();
    for (std::size_t left = lane.size(); left > 0; --left) {
      if (std::holds_alternative<Lost>(lane.front().event)) {
        take(lane.pop());
      } else {
        lane.push(lane.pop());
      }
    }
  }

  // Lets the owner destroy the events after it has released its lock.
  Contents extract_all() { return std::exchange(lanes_, {}); }

 private:
  Contents lanes_;
  std::uint64_t last_number_ = 0;
};

}  // namespace canopy::detail
