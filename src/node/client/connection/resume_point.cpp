#include "node/client/connection/resume_point.hpp"

#include <utility>

#include <canopy/error.hpp>
#include <canopy/message.hpp>

namespace canopy::client {

namespace {
// Publishers let jobs wait for a little longer.
constexpr std::chrono::seconds covered_absence_max{20};
// A worker that has joined during an outage learns of what it has missed within this time, but only
// if it is connected.
constexpr std::chrono::seconds outage_max{30};
}  // namespace

void ResumePoint::prepare(control::Join& join, WallTime now) {
  // The first Join may bring the cursor of an earlier process.
  if (!has_joined()) cursor_ = wire::Cursor::decode(join.cursor()).value_or(wire::Cursor());
  if (join.last() && !has_last_) arrived_.reset();
  join.set_cursor(cursor_.encode());
  join.set_cursor_clock_ms(static_cast<std::uint64_t>(now.time_since_epoch().count()));
  resumes_ = false;
  if (!arrived_ || !join.queue_group().empty() || join.direct()) return;
  resumes_ = true;
  *join.mutable_resume_after() = *arrived_;
}

// Whether the daemon delivers or reports what has been published since the previous Join.
bool ResumePoint::continues(const control::Answer& joined, WallTime now) const {
  if (resumes_ && joined.has_position()) return true;
  if (mark_ && mark_.stream != wire::CursorMark::begins) return true;
  // If all daemons have been down at once, none of them remembers the worker.
  return shut_down_at_ && joined.joined().jobs_have_waited() &&
         now <= *shut_down_at_ + covered_absence_max;
}

bool ResumePoint::note(const control::Answer& answer, WallTime now) {
  mark_ = control::mark_of(answer);
  if (answer.has_joined()) clock_lead_ = wire::Cursor::offset(mark_.time, now);
  if (mark_) mark_.time += clock_lead_;
  const bool may_have_missed = answer.has_joined() && has_joined() && !continues(answer, now);
  if (answer.has_joined() && !mark_) cursor_ = {};
  cursor_.note(mark_);
  if (answer.failure().error() == static_cast<unsigned>(errc::shutting_down) && now >= known_from_)
    shut_down_at_ = shut_down_at_.value_or(now);
  if (answer.has_joined()) {
    shut_down_at_.reset();
    known_from_ = answer.joined().may_be_unknown() ? now + outage_max : now;
    has_joined_ = true;
    arrived_.reset();
  }
  if (answer.has_position()) arrived_ = answer.position();
  const bool has_table = answer.sync() == std::to_underlying(SyncState::caught_up);
  has_last_ |= message_count(answer) != 0 || answer.has_no_last() || has_table;
  return may_have_missed;
}

control::AnswerEnvelope ResumePoint::unknown_loss() {
  control::AnswerEnvelope loss;
  loss.header.mutable_lost()->set_on_the_way(true);
  loss.header.mutable_lost()->set_cause(static_cast<std::uint32_t>(LossCause::not_subscribed));
  return loss;
}

}  // namespace canopy::client
