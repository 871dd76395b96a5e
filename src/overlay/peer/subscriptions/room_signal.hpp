// Tells the overlay, if it has asked, that a subscriber has room for more anycasts or requests.
// Thread-safe, and takes no lock of the subscription.
#pragma once

#include <atomic>
#include <functional>
#include <utility>

namespace canopy::detail {

class RoomSignal {
 public:
  // `notify` is called on any thread, and must not block or call back.
  explicit RoomSignal(std::function<void()> notify) : notify_(std::move(notify)) {}

  // Call before looking at the room, so that no change goes unnoticed.
  void arm() noexcept { armed_ = true; }
  // Notifies at most once for each arm().
  void raise() {
    if (!armed_) return;  // This usual case needs no atomic write.
    const bool was_armed = armed_.exchange(false);
    if (was_armed) notify_();
  }

 private:
  const std::function<void()> notify_;
  std::atomic<bool> armed_ = false;
};

}  // namespace canopy::detail
