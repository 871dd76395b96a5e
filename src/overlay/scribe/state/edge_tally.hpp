// Counts the best-effort multicasts between two tree neighbours, over all of their groups.
//
// A group's last messages leave no hole if they are lost, and a link can lose them without
// breaking, for example on a path through a third peer. So heartbeats carry the parent's count. A
// child that lacks the same number twice in a row has a *shortfall*, and its own heartbeats count
// those. The parent then announces the position of each group. A needless announcement is harmless.
// All counts wrap around. No I/O.
#pragma once

#include <cstdint>
#include <utility>

namespace canopy::scribe {

class EdgeTally {
 public:
  void count_sent(std::uint32_t messages) noexcept {
    sent_ = static_cast<std::uint16_t>(sent_ + messages);
  }
  void count_received(std::uint32_t messages) noexcept {
    received_ = static_cast<std::uint16_t>(received_ + messages);
  }
  std::uint16_t sent() const noexcept { return sent_; }
  std::uint8_t shortfalls() const noexcept { return shortfalls_; }

  // Takes the neighbour's sent(). Returns whether that shows a new shortfall. Heartbeats overtake
  // queued multicasts, so a single difference does not.
  bool compare_sent(std::uint16_t theirs) noexcept {
    const auto missing = static_cast<std::uint16_t>(theirs - received_);
    const std::uint16_t before = std::exchange(missing_, missing);
    if (missing == 0 || missing != before) return false;
    received_ = theirs;
    missing_ = 0;
    ++shortfalls_;
    return true;
  }
  // Takes the neighbour's shortfalls(). Returns whether it has had a new one.
  bool compare_shortfalls(std::uint8_t theirs) noexcept {
    return std::exchange(their_shortfalls_, theirs) != theirs;
  }

 private:
  std::uint16_t sent_ = 0;
  std::uint16_t received_ = 0;
  std::uint16_t missing_ = 0;  // This was the difference at the previous heartbeat.
  std::uint8_t shortfalls_ = 0;
  std::uint8_t their_shortfalls_ = 0;
};

}  // namespace canopy::scribe
