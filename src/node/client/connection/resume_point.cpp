#include "node/client/connection/resume_point.hpp"

#include "overlay/durable/calls.hpp"

namespace canopy::client {

void ResumePoint::prepare(control::Join& join) {
  if (join.last() && !has_last_) arrived_.reset();
  resumes_ = false;
  if (!arrived_ || !join.queue_group().empty() || join.direct()) return;
  resumes_ = true;
  *join.mutable_resume_after() = *arrived_;
}

bool ResumePoint::note(const control::Answer& answer) {
  const bool may_have_missed =
      answer.has_joined() && has_joined() && !(resumes_ && answer.has_position());
  if (answer.has_joined()) {
    durable_ = control::mode_of(answer.joined().mode()) == wire::GroupMode::durable;
    arrived_.reset();
  }
  if (answer.has_position()) arrived_ = answer.position();
  has_last_ |= message_count(answer) != 0 || answer.has_no_last();
  return may_have_missed;
}

control::AnswerEnvelope ResumePoint::unknown_loss() {
  control::AnswerEnvelope loss;
  loss.header.mutable_lost()->set_on_the_way(true);
  loss.header.mutable_lost()->set_cause(static_cast<std::uint32_t>(LossCause::not_subscribed));
  return loss;
}

bool ResumePoint::is_in_log() const { return arrived_ && durable::is_log_epoch(arrived_->epoch()); }

}  // namespace canopy::client
