// The part of Publisher that backs off under a root's rate limit.
#include "overlay/scribe/publish/publisher.hpp"

namespace canopy::scribe {

// The root has refused the publish because of its rate limit. The publish waits in its group's
// line, and so do the later ones. Returns false if it cannot wait that long, and must fail.
bool Publisher::back_off(PendingPublish& pending, const wire::PublishAck& ack) {
  const Id group = pending.message.group;
  const std::uint64_t sequence = ack.id.sequence;
  const Duration wait = std::chrono::milliseconds(ack.retry_after_ms);
  const MonoTime again = core_.due_after(wait + wait / 8, 0.1);
  if (!is_placed(pending)) {
    if (again >= pending.line_until || pending.last_try) return false;
    lines_.refuse(group, sequence, {ack.ordered, ack.retry_after_ms});
  }
  pending.sent_to = {};
  const MonoTime end = is_placed(pending) ? pending.deadline : pending.line_until;
  const bool is_next = is_placed(pending) || lines_.is_next(group, sequence);
  pending_.look_again(sequence, is_next ? std::min(again, end) : end);
  core_.wake_at(pending_.next_deadline());
  return true;
}

// Each publish that leaves the line releases the next two. As in TCP's slow start, the number in
// flight grows until the root refuses one again.
void Publisher::leave_line(const Id& group, std::uint64_t sequence) {
  if (!lines_.leave(group, sequence)) return;
  for (const std::uint64_t next : lines_.next(group, 2)) pending_.look_again(next, core_.now());
  core_.wake_at(pending_.next_deadline());
}

// The rate limit has failed a publish. The later ones fail with the same answer, so that the
// caller can repeat all of them in their order. The root of a best-effort group may have accepted
// one that has been sent, so that one waits for its own answer, but does not back off again.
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
