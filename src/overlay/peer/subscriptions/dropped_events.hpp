// What a subscription's queue has dropped and has not yet reported. A queue drops its oldest
// events, so the subscriber gets these reports before anything that is still queued. Any number of
// drops make at most two reports: one of unknown size, and one with a count. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include <canopy/message.hpp>

#include "overlay/wire/cursor.hpp"

namespace canopy::detail {

class DroppedEvents {
 public:
  using Marks = std::map<std::uint64_t, wire::CursorMark>;  // by stream

  // How many messages are lost with this event. A report of unknown size counts as one, so that the
  // subscriber learns that there was something.
  static std::uint64_t messages_in(const Event& event);

  // The dropped messages. All dropped reports of unknown size together count as one.
  std::uint64_t count() const noexcept { return count_; }
  bool empty() const noexcept { return count_ == 0; }

  void add(std::uint64_t messages) noexcept { count_ += messages; }
  // Adds an event that is not a run, and returns by how much count() has grown.
  std::uint64_t add_event(const Event& event);
  // Remembers the mark of the latest dropped message of each stream.
  void note_mark(const wire::CursorMark& mark);
  // The subscriber has left, and gets no report.
  void clear_count() noexcept { count_ = 0; }

  // Removes the next report. There must be one. That of unknown size comes first, and has the cause
  // of the latest such report that was dropped.
  Lost take_report();
  // Gives up the marks once their loss has been reported, and otherwise returns null. The cursor
  // must pass them, or their messages would come after later ones when the subscriber resumes.
  std::unique_ptr<Marks> take_marks() noexcept { return empty() ? std::move(marks_) : nullptr; }

 private:
  std::uint64_t count_ = 0;
  std::unique_ptr<Marks> marks_;
  std::optional<LossCause> unknown_cause_;
};

}  // namespace canopy::detail
