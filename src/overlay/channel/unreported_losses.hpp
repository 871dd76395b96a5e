// The messages that a channel's sender has dropped for one destination, and has yet to tell it of.
// The sender reports them when the destination's peer next answers. A plain value without I/O.
#pragma once

#include <cstdint>

#include "overlay/wire/interest_messages.hpp"

namespace canopy::channel {

class UnreportedLosses {
 public:
  // Messages were given up. The loss is uncertain if they had been sent, and then it is reported
  // without being counted.
  void note_missed(std::uint32_t count, bool is_certain) noexcept {
    may_have_missed_ = true;
    if (is_certain) dropped_ += count;
  }
  // Messages were dropped because the link of a late peer had no room for them.
  void note_overrun(std::uint32_t count) noexcept { overrun_ += count; }

  // These two concern only note_missed().
  bool may_have_missed() const noexcept { return may_have_missed_; }
  bool has_certain_loss() const noexcept { return dropped_ != 0; }

  // Adds the losses to the frame, and forgets them. For a member that has left, only overruns are
  // added. The frame is untouched if there is nothing to add.
  void report(std::uint64_t member, bool has_left, interest::pb::Frame& frame) {
    if (overrun_ != 0) add_count(member, overrun_, frame).set_congestion(true);
    if (may_have_missed_ && !has_left) {
      frame.mutable_missed()->add_filters(member);
      if (dropped_ != 0) add_count(member, dropped_, frame);
    }
    *this = {};
  }

 private:
  static interest::pb::Dropped& add_count(std::uint64_t member, std::uint64_t count,
                                          interest::pb::Frame& frame) {
    interest::pb::Dropped& dropped = *frame.mutable_missed()->add_dropped();
    dropped.set_filter(member);
    dropped.set_count(count);
    return dropped;
  }

  std::uint64_t dropped_ = 0;
  std::uint64_t overrun_ = 0;
  bool may_have_missed_ = false;
};

}  // namespace canopy::channel
