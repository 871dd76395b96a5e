// The part of Publisher that decides when a publish leaves its queue, and sends it the first time.
#include <algorithm>
#include <utility>

#include "overlay/scribe/common/time_left.hpp"
#include "overlay/scribe/flow/flow_control.hpp"
#include "overlay/scribe/publish/publish_outcome.hpp"
#include "overlay/scribe/publish/publisher.hpp"
#include "overlay/scribe/recovery/recovery.hpp"

namespace canopy::scribe {
namespace {

// A group whose root is unknown has at most this many publishes in flight.
constexpr std::size_t routed_in_flight_max = 32;
// With this many publishes pending, a group routes only one message. The rest follow as a batch.
constexpr std::size_t routed_bursts_below = 512;
// With AckMode::none, this much may follow the root's last answer without asking for another.
constexpr std::size_t unconfirmed_bytes_max = std::size_t{128} << 10;
// A distant root gets a window that sustains this rate (1 Gbit/s).
constexpr std::size_t bytes_per_microsecond = 125;
constexpr int queue_reviews_per_retry_interval = 10;
// The callers of publishes that wait for a direct path hear of that once in this many reviews.
constexpr int queue_reviews_per_path_notice = 4;

// A message that leaves before its route has drained may overtake others, and be dropped, so
// its success is reported as errc::shutting_down.
void put_in_doubt(PendingPublish& publish) {
  if (!publish.done || publish.message.ack == wire::AckMode::none) return;
  publish.done = [done = std::move(publish.done)](PublishOutcome outcome) {
    if (!outcome.error && !outcome.persisted) outcome.error = errc::shutting_down;
    done(outcome);
  };
}

}  // namespace

void Publisher::send_queued() {
  while (lanes_.has_reviews()) {
    // The lanes that found the table full get their turns before those that have just made room.
    while (const std::optional<Id> group = lanes_.take_turn_for_room(pending_)) send_queued(*group);
    for (const Id& group : lanes_.take_reviews()) send_queued(group);
  }
}

void Publisher::send_queued(const Id& group) {
  const auto found = lanes_.find(group);
  if (found == lanes_.end()) return;
  Lane& lane = found->second;
  while (!lane.queued.empty()) {
    PendingPublish& next = lane.queued.front();
    restart_timeout(next, lane.progress_at);
    extend_timeout(next);
    // After a long wait, the log gateway may drop the body before it is needed.
    if (next.message.holder != 0 && core_.now() - next.stored_at > KeptBodies::wait_max)
      next.message.holder = 0;
    const std::size_t window = batch_window(group);
    if (core_.is_due(next.deadline)) {
      expire_front(lane);
      continue;
    }
    const DirectOutlet::Way way = send_on_path(group, lane);
    if (way == DirectOutlet::Way::direct) continue;
    if (way == DirectOutlet::Way::wait) break;
    if (!has_room(group, lane, window)) break;
    if (!host_is_ready(lane)) break;
    launch(lane, window != 0 ? lanes_.take_batch(lane) : lanes_.take_message(lane));
  }
  if (lane.queued.empty()) {
    lanes_.erase_if_idle(found);
  } else if (review_queues_at_ == never) {
    const Duration pause = core_.config.request_retry_interval / queue_reviews_per_retry_interval;
    review_queues_at_ = core_.start_timer(core_.now() + pause);
  }
}

// Returns the way of the lane's oldest publish. If that is `direct`, the publish has been sent.
DirectOutlet::Way Publisher::send_on_path(const Id& group, Lane& lane) {
  if (outlet().is_eager() && !core_.departing)
    outlet().ask_for_path(lane.queued.front(), roots_known_.use(group));
  const DirectOutlet::Way way = outlet().way_of(lane.queued.front());
  lane.waits_for_path = way == DirectOutlet::Way::wait;
  if (way != DirectOutlet::Way::direct) return way;
  if (!host_is_ready(lane)) return DirectOutlet::Way::wait;
  outlet().send(lanes_.take_batch(lane));
  return way;
}

// The lane's oldest publish has reached its deadline in the queue.
void Publisher::expire_front(Lane& lane) {
  PendingPublish expired = lanes_.take_batch(lane);
  if (expired.message.ack == wire::AckMode::none) {
    // Such a publish never times out. It leaves without credit.
    complete(expired, outcome_of(expired, {}));
    keep(expired.message);
    send(expired.message, {});
    return;
  }
  chains_.break_at(expired.chain);
  complete(expired, outcome_of(expired, failure_ack(errc::timed_out)));
  fail_behind(expired, expired.message.id.sequence, errc::timed_out);
}

// Queued publishes have no timers of their own, so this runs regularly while there are any.
void Publisher::review_queues() {
  review_queues_at_ = never;
  for (auto& [group, lane] : lanes_) {
    if (lane.queued.empty()) continue;
    // With nothing in flight, the lane waits for the host, a direct path or room in the table. The
    // root is not at fault, so that time does not count towards the timeouts.
    if (lane.batches_in_flight == 0 && !core_.clock.is_stale(core_.now())) {
      lane.progress_at = core_.now();
      if (lane.waits_for_room && lane.queued.front().on_wait) lane.queued.front().on_wait();
      if (lane.waits_for_path) {
        ++lane.path_reviews;
        if (lane.path_reviews % queue_reviews_per_path_notice == 0) on_held({group});
      }
    }
    lanes_.request_review(group);
  }
}

// --- Waiting for the host ---

// Asks whether the lane's oldest publish may leave, and records the answer in the lane.
bool Publisher::host_is_ready(Lane& lane) {
  const PendingPublish& next = lane.queued.front();
  lane.waits_for_host = asks_host_ && next.may_leave && !next.may_leave();
  return !lane.waits_for_host;
}

void Publisher::resume(const Id& group) {
  Lane* lane = find_mapped(lanes_, group);
  if (!lane) return;
  // A direct path calls this repeatedly, which must not postpone the retry that it is waiting for.
  if (lane->batches_in_flight == 0) lane->progress_at = core_.now();
  lanes_.request_review(group);
}

void Publisher::stop_waiting_for_host() {
  asks_host_ = false;
  std::vector<Id> waiting;
  for (auto& [group, lane] : lanes_) {
    if (!lane.waits_for_host) continue;
    waiting.push_back(group);
    for (PendingPublish& queued : lane.queued) put_in_doubt(queued);
  }
  for (const Id& group : waiting) send_queued(group);
}

// --- The window ---

// Returns the window that the group's root allows, or 0 unless it is known to accept batches.
std::size_t Publisher::batch_window(const Id& group) {
  const std::size_t usual = core_.config.window_usual / 2;
  if (lines_.any(group)) return 0;
  if (is_local_root(group)) return core_.access.limits_rates() ? 0 : usual;
  const CachedRoot* cached = roots_known_.use(group);
  if (!cached) return 0;
  Duration round_trip = std::max(core_.pastry.round_trip(cached->root).value_or(Duration::zero()),
                                 core_.pastry.link_status(cached->root).round_trip);
  // The publishes may travel through the log gateway.
  if (const PeerRef gateway = core_.events.log_gateway(group))
    round_trip = std::max(round_trip, core_.pastry.link_status(gateway).round_trip);
  const std::size_t distant = static_cast<std::size_t>(round_trip.count()) * bytes_per_microsecond;
  return std::min<std::size_t>(cached->window, std::max(usual, distant));
}

// Whether the lane's oldest publish may go to the root now. If the table is full, the lane starts
// to wait for its turn.
bool Publisher::has_room(const Id& group, Lane& lane, std::size_t window) {
  const PendingPublish& next = lane.queued.front();
  if (lane.parked != 0) return false;
  if (!pending_.has_room_for(next.message.body)) {
    lanes_.wait_for_room(group, lane);
    return false;
  }
  // A line paces its publishes itself.
  if (lane.batches_in_flight == 0 || lines_.any(group) || !core_.config.uses_windows) return true;
  if (lanes_.is_window_full(lane, window, core_.config)) return false;
  if (is_local_root(group)) return true;
  const CachedRoot* cached = roots_known_.use(group);
  if (!cached)
    return lane.batches_in_flight < routed_in_flight_max && pending_.size() < routed_bursts_below;
  // A large window must not pile up on this node's link, because everything in flight is sent
  // again if the root changes.
  const bool distant = window > core_.config.window_usual;
  if (distant && core_.pastry.group_backlog(cached->root, group) >=
                     link_queue_max(core_.config, lane.bytes_in_flight))
    return false;
  return !could_overtake(next, cached->root);
}

// Whether `next` would take another path to `root` than its unacknowledged predecessor has taken.
bool Publisher::could_overtake(const PendingPublish& next, PeerRef root) {
  const PendingPublish* previous =
      pending_.find(pending_.last_before(next.message.group, next.message.id.sequence));
  if (!previous) return false;
  // The two must go through the same log gateway, or through none.
  if (previous->message.stored && next.message.stored && previous->via != log_gateway_of(next))
    return true;
  // A former root may have yet to pass the predecessor on.
  if (!previous->routed && previous->sent_to != root) return true;
  const bool will_be_routed = core_.pastry.suspected(root);
  return previous->routed != will_be_routed;
}

// --- The first transmission ---

// Whether to ask for an acknowledgement that the user does not want. Without one, a message would
// bypass the window, and could overtake an earlier one that has to be sent again.
bool Publisher::needs_ack(const wire::Publish& message, const CachedRoot* cached) const {
  if (!core_.config.uses_windows) return false;
  if (!cached || message.after != 0 || lines_.any(message.group) || is_local_root(message.group))
    return true;
  return core_.now() - cached->confirmed > core_.config.heartbeat_interval ||
         cached->unconfirmed + credit_cost(message) > unconfirmed_bytes_max;
}

// Sends a publish that has left its queue, or puts it at the end of its group's line.
void Publisher::launch(Lane& lane, PendingPublish&& publish) {
  wire::Publish& message = publish.message;
  const std::uint64_t sequence = message.id.sequence;
  const MonoTime now = core_.now();
  CachedRoot* cached = roots_known_.use(message.group);
  const PeerRef root = cached ? cached->root : PeerRef{};
  const PeerRef via = log_gateway_of(publish);
  publish.via = via;
  outlet().ask_for_path(publish, cached);
  message.after = pending_.last_before(message.group, sequence);
  name_position(message);
  if (is_request(publish)) message.reply_within_ms = scribe::time_left(publish.replies_until, now);
  if (message.ack == wire::AckMode::members) message.within_ms = time_left(publish);
  if (message.ack == wire::AckMode::none) {
    // The caller is told now, even if the publisher waits for an acknowledgement itself.
    complete(publish, outcome_of(publish, {.root = root}));
    publish.on_wait = nullptr;
    if (!via && !needs_ack(message, cached)) {
      if (cached) cached->unconfirmed += credit_cost(message);
      keep(message);
      if (cached && !cached->ordered) recovery_->source().sent_through(message.group, root);
      send(message, root);
      return;
    }
    message.ack = wire::AckMode::root;
  }
  if (!message.chain) keep(message);  // A resent message has been kept already.

  publish.sent_to = root;
  publish.line_until = publish.deadline;
  publish.routed = !root || core_.pastry.suspected(root);
  note_transmission(lane, publish);
  lanes_.enter_window(lane, publish);

  const bool in_line = lines_.any(message.group);
  if (in_line) publish.sent_to = {};  // Otherwise the root's failure would send it out of turn.
  const MonoTime look_at = in_line ? publish.line_until : now + retry_interval_of(publish);
  // An acknowledgement within the call would destroy the table's entry, so a copy is sent.
  const wire::Publish copy = message;
  pending_.add(sequence, std::move(publish), core_.start_timer(look_at));
  if (in_line) {
    lines_.add(copy.group, sequence);
  } else if (via) {
    send_through(via, copy, root);
  } else {
    send(copy, root);
  }
}

}  // namespace canopy::scribe
