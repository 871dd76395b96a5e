// Limits the unsent bytes of a socket to what its link carries in a short time.
//
// Bytes in a socket cannot be overtaken. With a fixed limit, heartbeats and quiet groups would wait
// for seconds behind bulk data on a slow link. No I/O and no clock.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/time.hpp"

namespace canopy::net {

class SendBudget {
 public:
  static constexpr std::size_t bytes_min = std::size_t{8} << 10;
  static constexpr std::size_t bytes_max = std::size_t{256} << 10;
  static constexpr Duration span = std::chrono::milliseconds(20);

  // A link within one machine always has the largest budget.
  explicit SendBudget(bool adapts) noexcept
      : adapts_(adapts), bytes_(adapts ? bytes_min : bytes_max) {}

  std::size_t bytes() const noexcept { return bytes_; }

  void socket_full() noexcept { was_full_ = true; }

  // `written` counts all bytes that the socket has accepted. Returns whether bytes() has changed.
  bool update(std::uint64_t written, MonoTime now) noexcept {
    const std::uint64_t sent = written - written_before_;
    const Duration elapsed = now - since_;
    if (!adapts_ || (elapsed < span && sent < growth_after * bytes_)) return false;
    const std::uint64_t in_span = sent * static_cast<std::uint64_t>(span.count()) /
                                  static_cast<std::uint64_t>(std::max(elapsed, span).count());
    // An empty socket accepts bytes faster than the link carries them, so growth is gradual. A low
    // rate says nothing about a link that had room.
    const std::size_t before = bytes_;
    if (in_span >= 4 * bytes_) {
      bytes_ = std::min(2 * bytes_, bytes_max);
    } else if (was_full_ && in_span < bytes_) {
      bytes_ = std::max<std::size_t>({in_span, bytes_ / 4, bytes_min});
    }
    written_before_ = written;
    since_ = now;
    was_full_ = false;
    return bytes_ != before;
  }

 private:
  static constexpr std::uint64_t growth_after = 16;  // budgets; a fast link need not wait a span

  bool adapts_;
  bool was_full_ = false;
  std::size_t bytes_;
  std::uint64_t written_before_ = 0;
  MonoTime since_{};
};

}  // namespace canopy::net
