// How many messages of a series may lack their outcomes. No I/O, and no clock.
//
// The window starts small, so that little has been read when the first message is refused. It grows
// quickly unless the root seems to have a rate limit.
#pragma once

#include <algorithm>

#include "node/client/connection/request_window.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::client {

class SeriesWindow {
 public:
  struct Ticket {
    RequestWindow::Ticket request;
    TransferWindow::Mark messages;
    std::uint32_t count = 0;
  };

  SeriesWindow(bool to_one, bool waits_for_member)
      : to_one_(to_one),
        waits_for_member_(waits_for_member),
        anycasts_(waits_for_member ? messages_min : wire::batch_count_max, anycasts_max) {}

  // Whether another batch may be sent while this many messages lack their outcomes.
  bool has_room(std::size_t messages) const {
    return requests_.has_room() && fits_a_member(messages) &&
           messages < std::min(size_, to_one_ ? anycasts_.size() : messages_max);
  }
  // Whether enough room is free for refilling it to be efficient. The first window grows with its
  // first whole batch, which would never form if each answer were followed by one more message.
  bool has_room_for_burst(std::size_t messages) const {
    const bool gathers = !to_one_ && size_ == messages_min && messages > messages_min * 3 / 4;
    return requests_.has_room_for_burst() && !gathers;
  }

  // `messages` lack their outcomes, including those of this batch.
  Ticket sent(const wire::Batch& batch, std::size_t messages, MonoTime now) {
    return {requests_.sent(batch.body.size(), now), {now, messages}, batch.count};
  }

  // Anycasts that wait for a member hold up the daemon's others to the group, so their window grows
  // only where distance requires it.
  void answered(const Ticket& ticket, MonoTime now) {
    requests_.answered(ticket.request, now);
    if (now - ticket.messages.sent < near_answer_time) return anycasts_.reset();
    anycasts_.acknowledged(ticket.messages, ticket.count, now);
  }

  // `count` messages of this batch have one outcome, and `messages` still lack theirs.
  void accepted(const Ticket& ticket, std::uint32_t count, bool is_stored, std::size_t messages) {
    accepted_ += count;
    is_metered_ |= ticket.count > 1 && count == 1;
    // A root that takes whole batches has no rate limit to probe for.
    if (count > 1) size_ += growth * count;
    // A durable group commits a whole window at once, even if its messages were sent singly.
    if (count == 1 && is_stored) ++size_;
    // Large messages always travel singly.
    if (!is_metered_ && 2 * messages >= size_) ++size_;
    if (accepted_ % size_ == 0 && size_ < messages_min) ++size_;
    size_ = std::min(size_, messages_max);
  }

  // The root has refused a message as too much.
  void throttle() {
    size_ = std::max<std::size_t>(1, std::min(size_, messages_min) / 2);
    is_metered_ = true;
  }

 private:
  static constexpr std::size_t requests_min = 48;
  static constexpr std::size_t requests_max = 768;
  static constexpr std::size_t messages_min = 32;
  static constexpr std::size_t messages_max = requests_max * wire::batch_count_max;
  static constexpr std::size_t growth = 32;  // for each message that is acknowledged in a batch
  static constexpr std::size_t anycasts_max = 16'384;
  static constexpr std::chrono::milliseconds near_answer_time{2};

  // An anycast that does not wait fails if its member is full. The whole window can arrive at once
  // after a lost packet, so it must fit the queue of a daemon's client.
  bool fits_a_member(std::size_t messages) const {
    constexpr std::size_t burst_bytes_max = std::size_t{3} << 20;
    constexpr std::size_t queued_overhead = 320;
    return !to_one_ || waits_for_member_ ||
           requests_.bytes_in_flight() + queued_overhead * messages < burst_bytes_max;
  }

  const bool to_one_;
  const bool waits_for_member_;
  RequestWindow requests_{requests_min, requests_max};
  TransferWindow anycasts_;
  std::size_t size_ = messages_min;  // in messages
  std::uint64_t accepted_ = 0;
  bool is_metered_ = false;  // the root seems to have a rate limit
};

}  // namespace canopy::client
