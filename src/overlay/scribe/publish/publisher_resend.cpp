// The part of Publisher that resends acknowledged messages which an ordered group's new root lacks.
//
// Each publish names the position of the latest acknowledged one. A root that has recovered less of
// the old order refuses it, and says how much it has. The kept messages beyond that, and all
// unacknowledged ones, then return to the front of the queue with their old ids.
#include "overlay/scribe/publish/publisher.hpp"
#include "overlay/scribe/recovery/recovery.hpp"

namespace canopy::scribe {
namespace {

using recovery::KeptBatch;
using recovery::SendHistory;

void load_kept(wire::Publish& message, KeptBatch&& batch) {
  message.id.sequence = batch.last_id;
  message.chain.index = batch.index;
  message.count = batch.count;
  message.body = std::move(batch.body);
  message.in_filters = (batch.flags & KeptBatch::in_filters) != 0;
  message.in_routes = (batch.flags & KeptBatch::in_routes) != 0;
}

// An earlier resend may have split the batch.
void trim_kept(KeptBatch& batch, const SendHistory::Range& range) {
  const std::uint64_t begin = batch.index - batch.count;
  const std::uint64_t after = std::max(begin, range.after);
  const std::uint64_t last = std::min(batch.index, range.last);
  const auto count = static_cast<std::uint32_t>(last - after);
  if (count == batch.count) return;
  const wire::Publish whole{.body = batch.body, .count = batch.count};
  batch.body = wire::slice(whole, static_cast<std::uint32_t>(after - begin), count).body;
  batch.last_id -= std::exchange(batch.index, last) - last;
  batch.count = count;
}

// A publish that waits for member acknowledgements has a position, but must be queued only once.
std::vector<SendHistory::Range> without_recalled(const std::vector<SendHistory::Range>& ranges,
                                                 const std::list<PendingPublish>& recalled) {
  std::vector<SendHistory::Range> rest;
  auto next = recalled.begin();
  for (SendHistory::Range range : ranges) {
    for (; next != recalled.end() && next->message.chain.index <= range.last; ++next) {
      const std::uint64_t last = next->message.chain.index;
      if (last > range.after + next->message.count)
        rest.push_back({range.after, last - next->message.count});
      range.after = std::max(range.after, last);
    }
    if (range.after < range.last) rest.push_back(range);
  }
  return rest;
}

}  // namespace

Publisher::Resends& Publisher::ensure_resends() {
  if (!resends_) {
    const AckedPositions empty(recovery_->source().history());
    resends_ = std::make_unique<Resends>(Resends{empty, empty});
  }
  return *resends_;
}

// Only patterns need a stored message from here, because other subscribers read the log.
void Publisher::keep(wire::Publish& message) {
  if (message.stored && (message.in_filters || !core_.events.has_patterns(message.name))) return;
  recovery_->source().keep(message);
  if (message.stored && message.chain)
    ensure_resends().stored_positions.note(message, message.stored);
}

wire::Position Publisher::position_of(const Id& group, const KeptBatch& batch) const {
  if (!resends_) return {};
  const bool is_stored = (batch.flags & KeptBatch::stored) != 0;
  const AckedPositions& known = is_stored ? resends_->stored_positions : resends_->positions;
  return known.position_of(group, {batch.index - batch.count, batch.index});
}

void Publisher::note_position(const PendingPublish& pending, const wire::PublishAck& ack) {
  const wire::Publish& message = pending.message;
  if (!message.chain || is_request(pending) || !is_user_group(message.name) || ack.epoch == 0 ||
      ack.sequence < message.count)
    return;
  ensure_resends().positions.note(message, {ack.epoch, ack.sequence});
  recovery_->source().sent_through(message.group, ack.root);
}

void Publisher::name_position(wire::Publish& message) const {
  const AckedPositions::Log* log = resends_ ? resends_->positions.find(message.group) : nullptr;
  message.acked = log ? std::max(log->runs.back().last, log->merge) : wire::Position{};
  if (!log || message.after != 0 || log->last_id >= message.id.sequence) return;
  // Should this copy reach the ring's root, it must wait there for the withdrawn messages.
  const Group* group = table_.find(message.group);
  if (group && group->order && group->order->scope == EpochScope::provisional &&
      message.acked.epoch == group->position().epoch)
    message.after = log->last_id;
}

void Publisher::on_other_order(const PendingPublish& refused, const wire::Position& end) {
  const Id group = refused.message.group;
  if (end <= refused.message.acked || !resends_) return resend_beyond(group, end);
  // Two orders have merged, and the root asks whether the message still needs a position.
  resends_->positions.note_merge(group, end);
  if (!lines_.waits(group, refused.message.id.sequence)) send_again(refused.message.id.sequence);
}

std::uint64_t Publisher::kept_beyond(const Id& group, const wire::Position& end) const {
  if (!resends_) return 0;
  const SendHistory::Stream* stream = recovery_->source().history().find(group);
  std::uint64_t count = 0;
  for (const SendHistory::Range& range : resends_->positions.beyond(group, end))
    count += range.last - std::clamp(stream->dropped, range.after, range.last);
  return count;
}

std::list<PendingPublish> Publisher::recall_pending(const Id& group, const wire::Position& end) {
  std::list<PendingPublish> recalled;
  const std::uint64_t stream = resends_->positions.find(group)->stream;
  const std::uint64_t last_recovered = resends_->positions.beyond(group, end).front().after;
  for (const std::uint64_t sequence : pending_.all_to(group)) {
    const PendingPublish& pending = *pending_.find(sequence);
    const wire::Chain& chain = pending.message.chain;
    if (pending.placed && (chain.stream != stream || chain.index <= last_recovered)) continue;
    PendingPublish& publish = recalled.emplace_back(std::move(*pending_.take(sequence)));
    leave_window(publish);
    lines_.leave(group, sequence);
    restart_timeout(publish, core_.now());
    publish.placed.reset();
    publish.overtaken = false;
    if (!publish.done) publish.done = [](const PublishOutcome&) {};
  }
  return recalled;
}

void Publisher::resend_beyond(const Id& group, const wire::Position& end,
                              const PublishCompletion& done) {
  if (!resends_ || core_.departing) return;
  const std::vector<SendHistory::Range> ranges = resends_->positions.beyond(group, end);
  if (ranges.empty()) return;
  const SendHistory::Stream& stream = *recovery_->source().history().find(group);
  PendingPublish blank;
  blank.message = {.group = group,
                   .name = resends_->positions.find(group)->name,
                   .id = core_.next_message_id(0),
                   .origin = core_.self,
                   .ack = wire::AckMode::root,
                   .proof = stream.proof,
                   .waits_for_credit = true};
  blank.message.chain.stream = stream.number;
  blank.done = [done, unfinished = resends_->unfinished](const PublishOutcome& outcome) {
    if (done) done(outcome);
  };
  blank.time = core_.config.outage_max();
  blank.deadline = core_.now() + blank.time;
  std::list<PendingPublish> queue = recall_pending(group, end);
  resends_->positions.forget_after(group, ranges.front().after);

  auto later = queue.begin();
  PendingPublish* head = nullptr;
  for (const SendHistory::Range& range : without_recalled(ranges, queue)) {
    recovery::Page page = SendHistory::read(stream, range.after, range.last, SIZE_MAX, core_.now());
    for (KeptBatch& batch : page.batches) {
      if (batch.index - batch.count >= range.last) break;
      trim_kept(batch, range);
      for (; later != queue.end() && later->message.id.sequence < batch.last_id; ++later)
        head = nullptr;
      core_.counters.messages_resent += batch.count;
      if (head) {
        head->followers->push_back(std::move(batch));
      } else {
        head = &*queue.insert(later, blank);
        head->followers = std::make_shared<std::deque<KeptBatch>>();
        load_kept(head->message, std::move(batch));
      }
    }
  }
  for (const PendingPublish& publish : queue) queued_bytes_ += memory_of(publish);
  Lane& lane = lanes_[group];
  lane.queued.merge(queue, [](const PendingPublish& a, const PendingPublish& b) {
    return a.message.id.sequence < b.message.id.sequence;
  });
  lane.progress_at = core_.now();
  roots_known_.forget(group);
  lanes_to_review_.push_back(group);
  core_.wake_at(core_.now());
}

void Publisher::queue_follower(Lane& lane, PendingPublish& resent) {
  const auto followers = std::exchange(resent.followers, nullptr);
  if (followers->empty()) return;
  PendingPublish& next = lane.queued.emplace_front(resent);
  load_kept(next.message, std::move(followers->front()));
  followers->pop_front();
  next.followers = followers;
  queued_bytes_ += memory_of(next);
}

}  // namespace canopy::scribe
