// The size of a group's window at its root, which follows rate times round trip. No I/O and no
// clock.
//
// Credit takes several round trips of a link: it follows the data through a few relays and their
// queues, and waits for each retransmission. A window therefore holds what the group delivers in
// eight of them. On a distant path it starts large, because it must not end TCP's slow start.
#pragma once

#include <cstddef>
#include <cstdint>

#include "overlay/scribe/common/config.hpp"

namespace canopy::scribe {

class CreditWindow {
 public:
  // What a returned mark has shown.
  struct Sample {
    Duration elapsed{};           // The time since the mark was sent.
    std::uint64_t delivered = 0;  // The bytes that were returned in that time.
    std::size_t returned = 0;     // The part of them that was returned with this mark.
  };

  // The window is 0 before start().
  std::size_t bytes() const noexcept { return bytes_; }

  // `distance` is the longest round trip to a child. The window never exceeds `limit`.
  void start(const Config& config, Duration distance, std::size_t limit) noexcept;
  void update(const Config& config, const Sample& sample, Duration distance,
              std::size_t limit) noexcept;
  void restrict_to(std::size_t limit) noexcept;

 private:
  std::size_t bytes_ = 0;
  Duration shortest_ = Duration::max();  // The shortest time that a mark has taken.
};

}  // namespace canopy::scribe
