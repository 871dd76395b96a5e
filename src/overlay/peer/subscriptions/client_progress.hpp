// What a client of the control socket has processed, as it reports itself. The client's
// subscriptions share it, and use it in place of what has left their queues. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>

#include "overlay/peer/subscriptions/room_signal.hpp"

namespace canopy::detail {

struct ClientProgress {
  std::atomic<std::uint64_t> consumed = 0;  // by wire::flow_bytes()
  std::atomic<std::uint64_t> messages = 0;  // queued for the client in all
  std::atomic<std::uint32_t> anycasts = 0;  // queued or sent, and not yet processed

  // These three are set before the object is shared, and never change.
  std::uint64_t messages_max = 0;  // limits `messages`, unless it is 0
  std::uint32_t prefetch = 0;      // limits `anycasts`, unless it is 0
  bool standby = false;            // The client takes anycasts only if no other subscriber does.

  // How many more anycasts the client wants now.
  std::uint64_t anycast_room() const noexcept {
    const auto left = [](std::uint64_t max, std::uint64_t used) {
      return max == 0 ? UINT64_MAX : max - std::min(max, used);
    };
    return std::min(left(messages_max, messages), left(prefetch, anycasts));
  }

  // The count stops at 0, because a client may report more than it has got.
  void release_anycasts(std::uint32_t count) noexcept {
    std::uint32_t seen = anycasts.load();
    while (!anycasts.compare_exchange_weak(seen, seen - std::min(seen, count))) {
    }
  }

  // The signal is raised when the client has next processed an anycast.
  virtual void watch(const std::shared_ptr<RoomSignal>& signal) = 0;
  virtual void unwatch(const std::shared_ptr<RoomSignal>& signal) = 0;
  virtual ~ClientProgress() = default;
};

}  // namespace canopy::detail
