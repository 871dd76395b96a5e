// The part of Publisher that lets applications' publishes outlast an outage.
//
// Their timeout is extended up to the retention time. If the root on this side of a partition does
// not know a group that may exist, the publishes in flight are parked instead of failing. Only the
// oldest of them is retried, and the group's queue waits until all have been answered.
#include "overlay/scribe/publish/publisher.hpp"

namespace canopy::scribe {

OutageMemory& Publisher::outages() {
  if (!outages_) outages_ = std::make_unique<OutageMemory>(core_);
  return *outages_;
}

void Publisher::allow_for_outage(PendingPublish& publish, const PublishTerms& terms) {
  publish.outlasts_outage = terms.outage != OutagePolicy::fail;
  if (terms.outage == OutagePolicy::extend_timeout)
    publish.spare_time = std::max(core_.config.retention - publish.time, Duration::zero());
  if (publish.outlasts_outage && terms.is_listed) outages().note_used(publish.message.group);
}

// A stored or placed message has succeeded already, and a rate limit is no outage.
void Publisher::extend_timeout(PendingPublish& publish) const {
  if (core_.now() < publish.deadline || publish.message.stored || publish.placed ||
      lines_.any(publish.message.group))
    return;
  const MonoTime limit = publish.deadline + publish.spare_time;
  publish.deadline = std::min(limit, core_.now() + publish.time);
  publish.spare_time = limit - publish.deadline;
}

// Returns whether the answer is to be ignored.
bool Publisher::park_if_group_is_missing(PendingPublish& pending, const wire::PublishAck& ack) {
  if (pending.message.stored) return false;
  pending.out_of_reach = ack.error == static_cast<std::uint16_t>(errc::unavailable);
  if (!pending.outlasts_outage || !pending.in_window) return pending.out_of_reach;
  const Id& group = pending.message.group;
  if (ack.root && pending.retries != 0) outages().note_returned(ack.root);
  if (ack.error == 0) outages().note_used(group, !pending.message.in_filters && !ack.no_members);
  if (pending.out_of_reach || ack.error == static_cast<std::uint16_t>(errc::no_such_group)) {
    if (pending.out_of_reach ||
        (!ack.deleted && outages().is_peer_missing() &&
         (outages().was_used(group) || outages().may_hide(group, ack.root)))) {
      Lane& lane = lanes_.at(group);
      lane.group_is_missing = true;
      if (!std::exchange(pending.parked, true)) ++lane.parked;
      pending_.set_aside(ack.id.sequence);
      lanes_to_review_.push_back(group);  // other lanes may have room now
      return true;
    }
    outages().forget(group);
  }
  if (pending.parked && std::exchange(lanes_.at(group).group_is_missing, false)) {
    for (const std::uint64_t other : pending_.after(group, 0))
      if (other != ack.id.sequence) pending_.look_again(other, core_.now());
    core_.wake_at(pending_.next_deadline());
  }
  return false;
}

// For a publish whose retry is due. Returns whether it waits for an older one instead.
bool Publisher::wait_out_outage(PendingPublish& pending) {
  if (!pending.outlasts_outage) return false;
  extend_timeout(pending);
  // In a large ring, only the root's neighbours notice its failure.
  if (pending.sent_to && !pending.parked && !pending.placed) outages().note_silent(pending.sent_to);
  const Id& group = pending.message.group;
  const std::uint64_t sequence = pending.message.id.sequence;
  if (!pending.parked || !lanes_.at(group).group_is_missing || is_over(pending, sequence) ||
      pending_.last_before(group, sequence) == 0)
    return false;
  pending_.look_again(sequence, std::min(core_.now() + core_.retry_interval(), pending.deadline));
  return true;
}

void Publisher::peer_returned(PeerRef peer) {
  if (outages_) outages_->note_returned(peer);
}

}  // namespace canopy::scribe
