// How far a subscriber has read: its position, and its cursor if it keeps one here. Both move when
// an event is taken and not when it is queued, so that a subscriber can resume from them.
//
// In a best-effort group only the cursor moves. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include <canopy/message.hpp>

#include "overlay/wire/cursor.hpp"

namespace canopy::detail {

// The position of a subscription to a best-effort group. It only says that there is a past. Bridges
// store {0, 1} before their first join.
inline constexpr StreamPosition best_effort_position{0, 2};

class ReadPosition {
 public:
  const StreamPosition& get() const noexcept { return position_; }
  void set(const StreamPosition& position) noexcept { position_ = position; }

  // Passes `count` messages from `first` on, if they have positions. The answer to
  // JoinOptions::last is older than the subscription, and moves nothing.
  void pass_messages(const Message& first, std::uint32_t count) noexcept {
    if (first.epoch != 0 && !first.last) position_ = {first.epoch, first.position + count - 1};
  }
  // Passes an event that is not a message. A gap with a known end moves the position to that end.
  // Any other event moves it to `after`, unless that is empty.
  void pass_notice(const Event& event, const StreamPosition& after) noexcept {
    const auto* gap = std::get_if<Gap>(&event);
    if (gap && gap->last != 0) {
      position_ = {gap->epoch, gap->last};
    } else if (after != StreamPosition{}) {
      position_ = after;
    }
  }

  // Marks are ignored until this is called.
  void keep_cursor(wire::Cursor start) { cursor_ = std::move(start); }
  void pass_mark(const wire::CursorMark& mark) {
    if (cursor_) cursor_->note(mark);
  }
  std::string encode_cursor() const { return cursor_ ? cursor_->encode() : ""; }

 private:
  StreamPosition position_;
  std::optional<wire::Cursor> cursor_;  // Every message moves it, so it is not on the heap.
};

}  // namespace canopy::detail
