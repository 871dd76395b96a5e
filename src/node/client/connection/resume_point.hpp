// Where a subscription continues after a reconnection, and whether the client itself must then
// report a loss. No I/O.
#pragma once

#include <optional>

#include "overlay/wire/control_messages.hpp"

namespace canopy::client {

inline std::uint32_t message_count(const control::Answer& answer) {
  return answer.has_message() ? 1 : answer.message_batch().count();
}

class ResumePoint {
 public:
  // Call it for every Join, when all of its other fields are set. `now` is on the client's clock.
  void prepare(control::Join& join, WallTime now);
  // Call it for each answer as it arrives. If it returns true, unknown_loss() must follow that one.
  bool note(const control::Answer& answer, WallTime now);
  // That of the latest answer, on the client's clock.
  const wire::CursorMark& mark() const noexcept { return mark_; }
  static control::AnswerEnvelope unknown_loss();

  bool has_joined() const noexcept { return has_joined_; }

 private:
  bool continues(const control::Answer& joined, WallTime now) const;

  wire::Cursor cursor_;
  wire::CursorMark mark_;
  WallClock::duration clock_lead_{};      // of the client over its daemon
  std::optional<WallTime> shut_down_at_;  // when the latest daemon said so
  WallTime known_from_ = {};              // to all publishers
  std::optional<control::StreamPosition> arrived_;
  bool has_joined_ = false;
  bool has_last_ = false;  // Join.last has been answered
  bool resumes_ = false;   // the latest Join has a position, so the daemon reports what is missing
};

}  // namespace canopy::client
