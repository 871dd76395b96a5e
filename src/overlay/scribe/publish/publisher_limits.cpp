// The part of Publisher that backs off under a root's rate limit.
#include "overlay/scribe/publish/publisher.hpp"

namespace canopy::scribe {

// Too fast for the root: the message waits here, as long as somebody waits for it, and
// so do those after it.
bool Publisher::back_off(PendingPublish& pending, const wire::PublishAck& ack) {
  if (ack.error != static_cast<std::uint16_t>(errc::limit)) return false;
  const Id group = pending.message.group;
  const std::uint64_t sequence = ack.id.sequence;
  const Duration wait = std::chrono::milliseconds(ack.retry_after_ms);
  const MonoTime again = core_.due_after(wait + wait / 8, 0.1);
  if (!pending.placed) {
    if (again >= pending.line_until || pending.last_try) return false;
    lines_.refuse(group, sequence, {ack.ordered, ack.retry_after_ms});
  }
  pending.sent_to = {};
  const MonoTime end = pending.placed ? pending.deadline : pending.line_until;
  const bool turn = pending.placed || lines_.is_next(group, sequence);
  pending_.look_again(sequence, turn ? std::min(again, end) : end);
  core_.wake_at(pending_.next_deadline());
  return true;
}

// One that has its place makes room for two: what the root takes at a time is found
// out like this.
void Publisher::leave_line(const Id& group, std::uint64_t sequence) {
  if (!lines_.leave(group, sequence)) return;
  for (const std::uint64_t next : lines_.next(group, 2)) pending_.look_again(next, core_.now());
  core_.wake_at(pending_.next_deadline());
}

// A publisher that is refused a message can send it again without later ones having
// overtaken it: those have the same answer. What may be at the root of a best-effort
// group waits for its word, and is not sent again.
void Publisher::refuse_behind(const Id& group, std::uint64_t sequence,
                              const wire::PublishAck& ack) {
  for (const std::uint64_t later : pending_.after(group, sequence)) {
    if (ack.ordered || lines_.waits(group, later)) {
      lines_.leave(group, later);
      conclude(later, ack);
    } else {
      pending_.find(later)->last_try = true;
    }
  }
  fail_queued(group, ack, [](const PendingPublish& queued) {
    return queued.message.ack != wire::AckMode::none;
  });
}

}  // namespace canopy::scribe
