// The part of Publisher that resends acknowledged messages which an ordered group's new root lacks.
//
// Each publish names the position of the latest acknowledged one. A root that has recovered less of
// the old order refuses it, and says how much it has. The kept messages beyond that, and all
// unacknowledged ones, then return to the front of the queue with their old ids.
#include "overlay/scribe/publish/publisher.hpp"
#include "overlay/scribe/recovery/recovery.hpp"

namespace canopy::scribe {

Resends& Publisher::ensure_resends() {
  if (!resends_) resends_ = std::make_unique<Resends>(recovery_->source().history());
  return *resends_;
}

// Copies the message into the send history, which sets its `chain`. Members repair a stored
// message from the log instead.
void Publisher::keep(wire::Publish& message) {
  if (!message.stored) recovery_->source().keep(message);
}

wire::Position Publisher::position_of(const Id& group, const recovery::KeptBatch& batch) const {
  return resends_ ? resends_->position_of(group, batch) : wire::Position{};
}

void Publisher::note_position(const PendingPublish& pending, const wire::PublishAck& ack) {
  const wire::Publish& message = pending.message;
  const bool may_be_resent = message.chain && !is_request(pending) && is_user_group(message.name);
  const bool has_positions = ack.epoch != 0 && ack.sequence >= message.count;
  if (!may_be_resent || !has_positions) return;
  ensure_resends().note_acked(message, {ack.epoch, ack.sequence});
  recovery_->source().sent_through(message.group, ack.root);
}

// Sets `acked`, from which the root can tell whether it lacks earlier messages of this node.
void Publisher::name_position(wire::Publish& message) const {
  const AckedPositions::Log* log = resends_ ? resends_->find_acked(message.group) : nullptr;
  message.acked = log ? std::max(log->runs.back().last, log->merge) : wire::Position{};
  if (!log || message.after != 0 || log->last_id >= message.id.sequence) return;
  // The positions in a provisional epoch may be withdrawn. If this copy reaches the ring's real
  // root, it must wait there for the messages that had them.
  const Group* group = table_.find(message.group);
  if (group && group->order && group->order->scope == EpochScope::provisional &&
      message.acked.epoch == group->position().epoch)
    message.after = log->last_id;
}

// The root has refused the publish with errc::lost_root. `end` is either the last position that the
// root has recovered, or the start of a merged order.
void Publisher::on_other_order(const PendingPublish& refused, const wire::Position& end) {
  const Id group = refused.message.group;
  if (end <= refused.message.acked || !resends_) {
    resend_beyond(group, end);
    return;
  }
  // Two orders have merged, and the root asks whether the message still needs a position.
  resends_->note_merge(group, end);
  if (!lines_.waits(group, refused.message.id.sequence)) send_again(refused.message.id.sequence);
}

std::uint64_t Publisher::kept_beyond(const Id& group, const wire::Position& end) const {
  return resends_ ? resends_->kept_beyond(group, end) : 0;
}

// Messages that no root has acknowledged with a position, as with AckMode::none, may be missing.
std::optional<wire::Position> Publisher::acknowledged_until(const Id& group) {
  const std::optional<recovery::Mark> end = recovery_->source().answered_mark_of(group);
  if (!end || end->index == 0) return wire::Position{};
  const AckedPositions::Log* log = resends_ ? resends_->find_acked(group) : nullptr;
  if (!log || log->runs.back().indexes.last != end->index || is_resending()) return std::nullopt;
  return log->runs.back().last;
}

// Takes the group's sent publishes out of the table, so that they can follow the resent ones.
// `recovered` is the last message that the root has. Placed publishes up to it stay in the table.
std::list<PendingPublish> Publisher::recall_pending(const Id& group, const wire::Chain& recovered) {
  std::list<PendingPublish> recalled;
  for (const std::uint64_t sequence : pending_.all_to(group)) {
    const PendingPublish& pending = *pending_.find(sequence);
    const wire::Chain& chain = pending.message.chain;
    const bool root_lacks_it = chain.stream == recovered.stream && chain.index > recovered.index;
    if (is_placed(pending) && !root_lacks_it) continue;
    PendingPublish& publish = recalled.emplace_back(std::move(*pending_.take(sequence)));
    lanes_.leave_window(publish, PublishStage::outside);
    lines_.leave(group, sequence);
    restart_timeout(publish, core_.now());
    publish.overtaken = false;
    // Every queued publish needs a completion, but one with AckMode::none has used its own.
    if (!publish.done) publish.done = [](const PublishOutcome&) {};
  }
  return recalled;
}

void Publisher::resend_beyond(const Id& group, const wire::Position& end,
                              const PublishCompletion& done) {
  if (!resends_ || core_.departing) return;
  const std::vector<Resends::Range> ranges = resends_->missing(group, end);
  if (ranges.empty()) return;
  PendingPublish blank = resends_->make_blank(group, done);
  blank.message.id = core_.next_message_id(0);  // Each batch brings its own sequence number.
  blank.message.origin = core_.self;
  blank.timeout = core_.config.outage_max();
  blank.deadline = core_.now() + blank.timeout;

  const wire::Chain recovered{.stream = blank.message.chain.stream, .index = ranges.front().after};
  std::list<PendingPublish> queue = recall_pending(group, recovered);
  core_.counters.messages_resent += resends_->insert_kept(queue, ranges, blank, core_.now());
  Lane& lane = lanes_.merge(group, std::move(queue));
  lane.progress_at = core_.now();
  roots_known_.forget(group);
  lanes_.request_review(group);
  core_.wake_at(core_.now());
}

}  // namespace canopy::scribe
