#include "node/client/connection/resuming_join.hpp"

#include "node/client/connection/reconnecting.hpp"

namespace canopy::client {

void ResumingJoin::start() {
  if (state_ != State::waiting || !uplink_.is_online()) return;
  std::optional<control::Join> join = hooks_.request();
  if (!join) return;
  point_.prepare(*join, uplink_.wall_now());
  id_ = uplink_.connection().start(
      control::request(&control::Request::mutable_join, std::move(*join)),
      [this](const control::AnswerEnvelope& answer, bool) { take(answer); });
  state_ = State::joining;
}

void ResumingJoin::interrupt() {
  end_replaced();
  uplink_.connection().cancel(id_);
  if (state_ != State::ended) state_ = State::waiting;
  hooks_.interrupted();
}

void ResumingJoin::replace() {
  if (state_ == State::joined) replaced_ = id_;
  state_ = State::waiting;
  hooks_.interrupted();
  start();
}

// Returns whether there was such a request. Its jobs no longer count towards the prefetch.
bool ResumingJoin::end_replaced() {
  if (replaced_ == 0) return false;
  uplink_.connection().cancel(std::exchange(replaced_, 0));
  control::Progress progress;
  progress.set_anycasts(UINT32_MAX);
  uplink_.report(std::move(progress));
  return true;
}

void ResumingJoin::cancel() {
  end_replaced();
  uplink_.connection().cancel(id_);
  uplink_.timers().cancel(retry_);
  state_ = State::ended;
}

void ResumingJoin::take(const control::AnswerEnvelope& answer) {
  const control::Answer& header = answer.header;
  if (replaced_ != 0 && header.id() == replaced_) return;
  const bool has_overlapped = end_replaced();
  const bool may_have_missed = point_.note(header, uplink_.wall_now()) && !has_overlapped;
  if (header.has_failure() && hooks_.retries(header.failure())) {
    uplink_.timers().cancel(retry_);
    if (!uplink_.note_shutdown(header.failure()))
      retry_ = uplink_.timers().after(retry_pause, [this] { start(); });
    return interrupt();
  }
  if (header.has_joined()) state_ = State::joined;
  if (header.has_failure() || header.has_done()) state_ = State::ended;
  hooks_.answered(answer);
  if (may_have_missed) hooks_.answered(ResumePoint::unknown_loss());
}

}  // namespace canopy::client
