// How much of its bounds a subscription's queue uses, and whether more fits. It only counts: the
// owner decides what to refuse or drop, and may occupy more than fits.
//
// Not thread-safe, but other queues may use the shared room at the same time.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>

#include <canopy/message.hpp>

namespace canopy::detail {

// What a message or a run counts towards a queue's bound in bytes.
inline std::size_t queued_bytes_of(const Message& message) {
  constexpr std::size_t header_overhead = 64;
  std::size_t bytes = sizeof(Message) + message.group.name.size() + message.group.creator.size() +
                      message.payload.size();
  for (const auto& [key, value] : message.headers)
    bytes += key.size() + value.size() + header_overhead;
  return bytes;
}

// A view of the subscription's JoinOptions. It is passed to each call, so that no queue has a copy.
struct QueueBounds {
  std::size_t messages_max = 0;
  std::size_t bytes_max = 0;
  // The usage and the size of the QueueRoom that it shares with other queues, if there is one.
  std::atomic<std::size_t>* room_bytes = nullptr;
  std::size_t room_bytes_max = 0;
  bool reads_log = false;
};

class QueueSpace {
 public:
  // By default, a paced queue may exceed its bounds by this much. That is enough for a window in
  // flight and a replayed history.
  static constexpr std::size_t default_overshoot_bytes = std::size_t{32} << 20;
  static constexpr std::size_t extra_bytes_max = std::size_t{64} << 20;

  // Every message of a run counts as an event.
  std::size_t events() const noexcept { return events_; }

  // A queue is paced while publishers wait for its subscriber.
  bool is_paced() const noexcept { return is_paced_; }
  void set_paced(bool paced) noexcept { is_paced_ = paced; }
  // Has no effect below the default.
  void allow_overshoot(std::size_t bytes) noexcept { overshoot_bytes_ = bytes; }

  // Whether `count` further events with so many bytes in all stay within the bounds.
  bool fits(const QueueBounds& bounds, std::size_t bytes, std::size_t count) const noexcept {
    return events_ + count <= bounds.messages_max && bytes_ + bytes <= bounds.bytes_max &&
           fits_room(bounds, bytes);
  }
  // As fits(), but a paced queue also takes what was in flight when it filled up. Only bytes limit
  // that overshoot.
  bool accepts(const QueueBounds& bounds, std::size_t bytes, std::size_t count) const noexcept {
    if (!is_paced_) return fits(bounds, bytes, count);
    const std::size_t overshoot = std::max(default_overshoot_bytes, overshoot_bytes_);
    if (surplus(bytes_ + bytes, bounds.bytes_max) > overshoot) return false;
    return !bounds.room_bytes ||
           surplus(bounds.room_bytes->load() + bytes, bounds.room_bytes_max) <= overshoot;
  }
  // The shared room does not count here.
  bool is_half_empty(const QueueBounds& bounds) const noexcept {
    return events_ <= bounds.messages_max / 2 && bytes_ <= bounds.bytes_max / 2;
  }
  std::size_t free_events(const QueueBounds& bounds) const noexcept {
    return surplus(bounds.messages_max, events_);
  }
  // By how many bytes the queue or its shared room exceeds its bound, whichever is more.
  std::size_t excess_bytes(const QueueBounds& bounds) const noexcept {
    const std::size_t own = surplus(bytes_, bounds.bytes_max);
    if (!bounds.room_bytes) return own;
    return std::max(own, surplus(bounds.room_bytes->load(), bounds.room_bytes_max));
  }
  // Estimates how many messages of a queued run must be dropped to get back within the queue's own
  // bounds. The result is at least 1, and at most the run's `count`.
  std::size_t excess_in_run(const QueueBounds& bounds, std::size_t bytes,
                            std::size_t count) const noexcept {
    const std::size_t by_count = surplus(events_, bounds.messages_max);
    const std::size_t by_bytes = surplus(bytes_, bounds.bytes_max) * count / bytes;
    return std::clamp<std::size_t>(std::max(by_count, by_bytes), 1, count);
  }

  void occupy(const QueueBounds& bounds, std::size_t bytes, std::size_t count) noexcept {
    events_ += count;
    bytes_ += bytes;
    if (!bounds.room_bytes) return;
    // An empty queue takes one run even if that does not fit. Such a run of a log is not charged to
    // the room, or the runs of many replays would fill it.
    if (bounds.reads_log && !fits_room(bounds, bytes)) return;
    charged_bytes_ += bytes;
    *bounds.room_bytes += bytes;
  }
  // The bytes that were not charged to the room are released first.
  void release(const QueueBounds& bounds, std::size_t bytes, std::size_t count) noexcept {
    events_ -= count;
    bytes_ -= bytes;
    if (charged_bytes_ <= bytes_) return;
    *bounds.room_bytes -= charged_bytes_ - bytes_;
    charged_bytes_ = bytes_;
  }
  // The owner must call this before its destruction, because the shared room outlives it.
  void release_all(const QueueBounds& bounds) noexcept { release(bounds, bytes_, events_); }

  // Work that was handed back is counted apart from the bounds, as "extra" bytes.
  bool has_extra_room() const noexcept { return extra_bytes_ < extra_bytes_max; }
  void occupy_extra(std::size_t bytes) noexcept { extra_bytes_ += bytes; }
  void release_extra(std::size_t bytes) noexcept { extra_bytes_ -= bytes; }

 private:
  // By how much `amount` exceeds `limit`, or 0.
  static std::size_t surplus(std::size_t amount, std::size_t limit) noexcept {
    return amount - std::min(amount, limit);
  }
  // A log can be read again later, so its readers leave three quarters of the room to the others.
  static bool fits_room(const QueueBounds& bounds, std::size_t bytes) noexcept {
    if (!bounds.room_bytes) return true;
    const std::size_t limit = bounds.reads_log ? bounds.room_bytes_max / 4 : bounds.room_bytes_max;
    return bounds.room_bytes->load(std::memory_order_relaxed) + bytes <= limit;
  }

  std::size_t events_ = 0;
  std::size_t bytes_ = 0;
  std::size_t charged_bytes_ = 0;  // the part of `bytes_` that counts in the shared room
  std::size_t extra_bytes_ = 0;
  std::size_t overshoot_bytes_ = 0;
  bool is_paced_ = false;
};

}  // namespace canopy::detail
