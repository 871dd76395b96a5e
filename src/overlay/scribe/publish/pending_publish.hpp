// One batch of this node's messages, from the call of Publisher::publish() until its outcome.
//
// A plain value, which is owned by its lane while it is queued (publish_lanes.hpp), and by the
// PublishTable once it has been sent. It is known by the sequence number in its last message's id.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "base/assert.hpp"
#include "base/peer.hpp"
#include "base/time.hpp"
#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/recovery/records.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::scribe {

// A publish is in the PublishTable in every stage except `outside`. Only a publish with
// AckMode::members reaches the last three stages, because its root answers twice.
enum class PublishStage : std::uint8_t {
  // The publish is queued, is being stored, or has ended.
  outside,
  // It counts against its group's window, and waits for the root's first answer.
  in_flight,
  // As in_flight, but an outage has hidden its group, so its lane sends nothing further.
  parked,
  // The root has it, and will report which members have it. It has left the window.
  placed,
  // As placed, but that root was unreachable, and the publish has been routed once since.
  rerouted,
  // The root that had it has failed, and the group is not ordered. The publish waits for a first
  // answer again, but stays outside the window.
  orphaned,
};

struct PendingPublish {
  wire::Publish message;  // Each retry updates and sends this.

  // --- What the caller has asked for. PublishTerms describes most of these. ---
  PublishCompletion done;  // It is empty if nobody waits, or once it has been called.
  std::function<bool()> may_leave;
  std::function<void()> on_wait = nullptr;
  wire::LabelsRef labels = nullptr;  // These belong to the whole batch that was submitted.
  std::uint64_t chain = 0;
  MonoTime replies_until{};  // Only a request has this deadline.
  std::uint32_t offset = 0;  // The index of the first message in the batch that was submitted.
  bool outlasts_outage = false;

  PublishStage stage = PublishStage::outside;  // Only change_stage() assigns it.

  // --- What has happened so far. These facts are independent of the stage. ---
  bool routed = false;       // It left without a usable cached root, or was retried outside a line.
  bool root_failed = false;  // A peer that the publish was sent to has failed.
  bool overtaken = false;    // A successor has its position, so this publish has one too.
  bool last_try = false;     // A rate limit has failed a predecessor, so a refusal is final.
  bool out_of_reach = false;  // The latest answer was errc::unavailable.
  std::uint32_t retries = 0;
  // The root's first answer. It is present exactly in the stages `placed` and `rerouted`.
  std::optional<wire::PublishAck> placement = {};

  // --- Timeouts ---
  Duration timeout{};     // The time from a start or restart of the wait to its deadline.
  MonoTime deadline{};    // The root must have answered by then.
  MonoTime line_until{};  // It replaces `deadline` while the publish waits in a PublishLines.
  Duration spare_time{};  // An outage may still extend the deadline by this much.
  MonoTime stored_at{};

  // --- The latest transmission ---
  PeerRef sent_to;   // The root whose failure causes a retry, if one is known.
  PeerRef via = {};  // The log gateway through which the publish is on its way to `sent_to`.
  std::uint32_t reviews_on_link = 0;  // The retry timer has found it on the link this often.
  std::uint64_t transmission = 0;     // The number that its lane's LinkTransit has assigned.
  std::uint64_t link_seen_at = 0;     // The value of LinkStatus::bytes_sent at the last look.

  // A queued resend stands for these further batches too. They enter the queue one at a time, so
  // that a long resend does not use up the queue's budget.
  std::shared_ptr<std::deque<recovery::KeptBatch>> followers = nullptr;
};

inline bool is_in_window(const PendingPublish& publish) {
  return publish.stage == PublishStage::in_flight || publish.stage == PublishStage::parked;
}
inline bool is_placed(const PendingPublish& publish) {
  return publish.stage == PublishStage::placed || publish.stage == PublishStage::rerouted;
}

inline bool may_change_stage(const PendingPublish& publish, PublishStage next) {
  switch (next) {
    case PublishStage::outside: return true;
    case PublishStage::in_flight: return publish.stage == PublishStage::outside;
    case PublishStage::parked: return is_in_window(publish);
    case PublishStage::placed: return publish.stage != PublishStage::outside;
    case PublishStage::rerouted:
    case PublishStage::orphaned: return is_placed(publish);
  }
  return false;
}

// A change that affects a window must go through PublishLanes, which keeps the counts.
inline void change_stage(PendingPublish& publish, PublishStage next) {
  CANOPY_ASSERT(may_change_stage(publish, next));
  publish.stage = next;
  if (!is_placed(publish)) publish.placement.reset();
}

// What the publish takes from the queue's budget, Config::pending_bytes_max.
inline std::size_t memory_of(const PendingPublish& publish) {
  constexpr std::size_t overhead = 512;
  return publish.message.body.size() + overhead;
}

inline bool is_request(const PendingPublish& publish) {
  return publish.replies_until != MonoTime{};
}
// Whether this is a log's copy of messages to other names (overlay/delivery/log_copies.hpp).
inline bool is_captured(const PendingPublish& copy) {
  return copy.labels && !copy.labels->names.empty();
}
// Whether a log must store the publish first, if its group is durable.
inline bool is_storable(const PendingPublish& publish) {
  return !publish.message.stored && !is_request(publish);
}

// Splits off the first `count` messages, which must not be all.
inline PendingPublish take_front(PendingPublish& publish, std::uint32_t count) {
  PendingPublish front = publish;
  front.followers = nullptr;
  front.message = wire::slice(publish.message, 0, count);
  front.message.ack = publish.message.ack;
  publish.message = wire::slice(publish.message, count, publish.message.count - count);
  publish.offset += count;
  return front;
}

// Makes `message` a resend of the kept batch, under the batch's original id.
inline void load_kept(wire::Publish& message, recovery::KeptBatch&& batch) {
  message.id.sequence = batch.last_id;
  message.chain.index = batch.index;
  message.count = batch.count;
  message.body = std::move(batch.body);
  message.in_filters = (batch.flags & recovery::KeptBatch::in_filters) != 0;
  message.in_routes = (batch.flags & recovery::KeptBatch::in_routes) != 0;
}

// Waiting for a root that makes progress is not a timeout. A request keeps its own deadline.
inline void restart_timeout(PendingPublish& publish, MonoTime from) {
  if (!is_request(publish)) publish.deadline = std::max(publish.deadline, from + publish.timeout);
}

}  // namespace canopy::scribe
