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
  void raise() {
    if (armed_ && armed_.exchange(false)) notify_();
  }

 private:
  const std::function<void()> notify_;
  std::atomic<bool> armed_ = false;
};

}  // namespace canopy::detail
