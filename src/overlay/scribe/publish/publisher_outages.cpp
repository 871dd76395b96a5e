// The part of Publisher that lets applications' publishes outlast an outage.
//
// Their timeout is extended up to the retention time. If the root on this side of a partition does
// not know a group that may exist, the publishes in flight are parked instead of failing. Only the
// oldest of them is retried, and the group's queue waits until all have been answered.
#include "overlay/scribe/publish/publish_outcome.hpp"
#include "overlay/scribe/publish/publisher.hpp"

namespace canopy::scribe {

OutageMemory& Publisher::outages() {
  if (!outages_) outages_ = std::make_unique<OutageMemory>(core_);
  return *outages_;
}

void Publisher::allow_for_outage(PendingPublish& publish, const PublishTerms& terms) {
  publish.outlasts_outage = terms.outage != OutagePolicy::fail;
  if (terms.outage == OutagePolicy::extend_timeout)
    publish.spare_time = std::max(core_.config.retention - publish.timeout, Duration::zero());
  if (publish.outlasts_outage && terms.is_listed) outages().note_used(publish.message.group);
}

// Gives an expired publish another timeout from its spare time. A stored or placed message needs
// none, because it has succeeded already, and a rate limit is not an outage.
void Publisher::extend_timeout(PendingPublish& publish) const {
  if (core_.now() < publish.deadline || publish.message.stored || is_placed(publish) ||
      lines_.any(publish.message.group))
    return;
  const MonoTime limit = publish.deadline + publish.spare_time;
  publish.deadline = std::min(limit, core_.now() + publish.timeout);
  publish.spare_time = limit - publish.deadline;
}

// Whether the root may have answered errc::no_such_group only because other peers are missing.
bool Publisher::outage_may_explain(const Id& group, const wire::PublishAck& ack) {
  if (ack.deleted) return false;
  if (!outages().is_peer_missing()) return false;
  return outages().was_used(group) || outages().may_hide(group, ack.root);
}

// Sees every answer first, and updates the OutageMemory. Returns whether the answer is to be
// ignored, so that the publish is retried when its timer fires.
bool Publisher::park_if_group_is_missing(PendingPublish& pending, const wire::PublishAck& ack) {
  if (pending.message.stored) return false;
  pending.out_of_reach = error_of(ack) == errc::unavailable;
  if (!pending.outlasts_outage || !is_in_window(pending)) return pending.out_of_reach;
  const Id& group = pending.message.group;
  if (ack.root && pending.retries != 0) outages().note_returned(ack.root);
  if (ack.error == 0) outages().note_used(group, !pending.message.in_filters && !ack.no_members);

  const bool is_unknown = error_of(ack) == errc::no_such_group;
  if (pending.out_of_reach || (is_unknown && outage_may_explain(group, ack))) {
    lanes_.park(pending);
    pending_.set_aside(ack.id.sequence);
    lanes_.request_review(group);  // Other lanes may have room in the table now.
    return true;
  }
  if (is_unknown) outages().forget(group);

  if (pending.stage != PublishStage::parked) return false;
  Lane& lane = lanes_.at(group);
  if (lane.group_is_missing) {
    // A parked publish has got a real answer, so the others are retried at once.
    lane.group_is_missing = false;
    for (const std::uint64_t other : pending_.after(group, 0))
      if (other != ack.id.sequence) pending_.look_again(other, core_.now());
    core_.wake_at(pending_.next_deadline());
  }
  return false;
}

// The retry of this publish is due. Returns whether it waits for an older one instead.
bool Publisher::wait_out_outage(PendingPublish& pending) {
  if (!pending.outlasts_outage) return false;
  extend_timeout(pending);
  const bool is_parked = pending.stage == PublishStage::parked;
  // In a large ring, only the root's neighbours notice its failure, so its silence must suffice.
  if (pending.sent_to && !is_parked && !is_placed(pending)) outages().note_silent(pending.sent_to);
  const Id& group = pending.message.group;
  const std::uint64_t sequence = pending.message.id.sequence;
  if (!is_parked || !lanes_.at(group).group_is_missing || is_expired(pending, sequence))
    return false;
  const bool is_oldest = pending_.last_before(group, sequence) == 0;
  if (is_oldest) return false;
  pending_.look_again(sequence, std::min(core_.now() + core_.retry_interval(), pending.deadline));
  return true;
}

void Publisher::peer_returned(PeerRef peer) {
  if (outages_) outages_->note_returned(peer);
}

}  // namespace canopy::scribe
