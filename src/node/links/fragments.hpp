// Sends a large frame in fragments, so that other frames can pass it on a slow link.
//
// A link carries one fragmented frame at a time in each direction. No I/O. Not thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>

#include "base/id.hpp"
#include "overlay/wire/frame.hpp"

namespace canopy::net {

class Fragmenter {
 public:
  // The frame must not use the link's group numbers, because later frames are decoded before it.
  void start(wire::EncodedFrame frame, const Id& lane);

  std::size_t bytes_left() const noexcept { return rest_.size(); }
  const Id& lane() const noexcept { return lane_; }

  // The next fragment, with at most `bytes` of the frame's body. Some bytes must be left.
  wire::EncodedFrame next(std::size_t bytes);

 private:
  wire::EncodedFrame rest_;
  Id lane_;
};

class Reassembler {
 public:
  explicit Reassembler(std::size_t frame_bytes_max) noexcept : parser_(frame_bytes_max) {}

  // Calls `deliver` if the fragment completes a frame. Returns the reason if it is malformed.
  std::optional<std::string> add(const wire::Frame& fragment,
                                 const std::function<void(const wire::Frame&)>& deliver);

 private:
  wire::FrameParser parser_;
};

}  // namespace canopy::net
