#include "overlay/scribe/publish/publisher.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/error_cause.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
#include "overlay/scribe/common/reach.hpp"
#include "overlay/scribe/common/time_left.hpp"
#include "overlay/scribe/flow/flow_control.hpp"
#include "overlay/scribe/recovery/recovery.hpp"

namespace canopy::scribe {
namespace {

constexpr std::uint32_t slow_link_reviews = 3;
constexpr int poll_share = 2;  // of the time that a request has
// Unacknowledged publishes of one group. Even three times as many, which a distant root gets, are
// fewer than a root remembers of a publisher.
constexpr std::size_t batches_in_flight_max = 256;
constexpr std::size_t routed_in_flight_max = 32;
// With this many publishes pending, a group routes only one message. The rest follow as a batch.
constexpr std::size_t routed_bursts_below = 512;
// After this many retries, time on the link counts towards the timeout, or a root that never
// answers would be waited for as long as retries keep the link busy.
constexpr std::uint32_t patient_retries_max = 3;
// After this many retries, another peer's failure no longer restarts the timeout.
constexpr std::uint32_t failover_retries_max = 15;
// The link from a log gateway to the root cannot be watched from here, so a retry waits longer.
constexpr int retry_intervals_with_log_gateway = 3;
constexpr std::size_t unconfirmed_bytes_max = std::size_t{128} << 10;
// A distant root gets a window that sustains this rate (1 Gbit/s).
constexpr std::size_t bytes_per_microsecond = 125;

// A message that leaves before pattern subscribers have joined its group may not reach them.
void put_in_doubt(PendingPublish& publish) {
  if (!publish.done || publish.message.ack == wire::AckMode::none) return;
  publish.done = [done = std::move(publish.done)](PublishOutcome outcome) {
    if (!outcome.error && !outcome.persisted) outcome.error = errc::shutting_down;
    done(outcome);
  };
}

Duration retry_interval(const Environment& core, const PendingPublish& publish) {
  return core.retry_interval() * (publish.via ? retry_intervals_with_log_gateway : 1);
}

// The time for member acknowledgements is the user's choice.
bool awaits_failover(const PendingPublish& publish) {
  return publish.retries != 0 && publish.retries < failover_retries_max &&
         publish.message.ack != wire::AckMode::members;
}

wire::PublishAck failure_ack(errc error) { return {{}, static_cast<std::uint16_t>(error)}; }

// An old child is forgotten after the expiry period, so that nobody waits longer.
Duration tracked_time(const Environment& core, Duration wished) {
  const Config& config = core.config;
  const Duration time =
      wished == Duration::zero() ? core.operation_time(config.tracked_timeout) : wished;
  return std::clamp<Duration>(time, std::chrono::milliseconds(1), config.child_expiry);
}

// Nobody knows whether the message arrives.
bool is_in_doubt(errc error) {
  return error == errc::timed_out || error == errc::lost_root || error == errc::shutting_down;
}

}  // namespace

Publisher::Publisher(Environment& core, const GroupTable& table, LazyRecovery& recovery,
                     Loans::Owner& loans, LocalRoot local_root)
    : core_(core),
      table_(table),
      recovery_(recovery),
      loans_(loans),
      local_root_(std::move(local_root)),
      pending_(core.config.pending_publishes_max, core.config.pending_bytes_max),
      roots_known_(core.config.root_cache_max) {}

wire::MessageId Publisher::publish(const wire::GroupName& name, wire::AckMode ack, Buffer body,
                                   PublishCompletion done, const PublishTerms& terms) {
  const errc error = chains_.is_broken(terms.chain) ? errc::chain_broken : refusal(name, body);
  if (error != errc{}) {
    chains_.break_at(terms.chain);
    PublishOutcome outcome{.error = error, .count = terms.count};
    core_.upcalls.call([done = std::move(done), outcome] { done(outcome); });
    return {};
  }

  core_.counters.publishes += terms.count;
  if (loan::Borrower::Loan* loan = ready_loan(name, ack, body.size(), terms)) {
    const wire::MessageId id = core_.next_message_id(terms.count);
    send_to_members(*loan, {std::move(body), id.sequence, terms.count, 0,
                            loan::flags_of(terms, ack), std::move(done), terms.on_wait});
    return id;
  }
  if (!latest_group_) latest_group_ = std::make_unique<std::pair<wire::GroupName, Id>>();
  if (latest_group_->first != name)
    *latest_group_ = {name, group_id(name, core_.pastry.config().id_bits)};
  const Id group = latest_group_->second;
  const wire::MessageId id = core_.next_message_id(terms.count);
  PendingPublish publish;
  publish.message = {.group = group,
                     .name = name,
                     .id = id,
                     .origin = core_.self,
                     .ack = ack,
                     .body = std::move(body),
                     .proof = core_.access.prove(group, wire::Right::publish, terms.key),
                     .count = terms.count,
                     .waits_for_credit = true,
                     .in_filters = terms.in_filters,
                     .in_routes = terms.in_routes};
  publish.done = std::move(done);
  publish.time = ack == wire::AckMode::members ? tracked_time(core_, terms.within)
                                               : core_.operation_time(core_.config.request_timeout);
  publish.deadline = core_.now() + publish.time;
  publish.replies_until = terms.replies_until;
  publish.chain = terms.chain;
  publish.on_wait = terms.on_wait;
  publish.may_leave = terms.may_leave;
  publish.labels = terms.labels;
  allow_for_outage(publish, terms);
  if (is_storable(publish) && (is_captured(publish) || core_.events.stores(group, name))) {
    // Earlier ones may still wait for the root's refusal. The log takes ids only in their order.
    const auto lane = lanes_.find(group);
    if (lane != lanes_.end() && std::exchange(lane->second.may_be_storable, false))
      store_all(group);
    store(std::move(publish));
    return id;
  }
  queued_bytes_ += memory_of(publish);
  Lane& lane = lanes_[group];
  lane.may_be_storable = true;
  lane.queued.push_back(std::move(publish));
  send_queued(group);
  return id;
}

errc Publisher::refusal(const wire::GroupName& name, const Buffer& body) const {
  if (core_.departing) return errc::shutting_down;
  if (!core_.pastry.active()) return errc::not_active;
  if (!valid_name(name)) return errc::bad_name;
  if (body.size() > core_.config.body_max) return errc::too_large;
  // The messages in a carrier's loads have been admitted already.
  return queued_bytes_ < core_.config.pending_bytes_max || is_carrier(name) ? errc{}
                                                                            : errc::queue_full;
}

// --- The queue and the window ---

void Publisher::send_queued() {
  while (!lanes_to_review_.empty()) {
    share_room();
    for (const Id& group : std::exchange(lanes_to_review_, {})) send_queued(group);
  }
}

// The lanes that found the table full get their turns before those that have just made room.
void Publisher::share_room() {
  while (!lanes_without_room_.empty()) {
    const auto found = lanes_.find(lanes_without_room_.front());
    if (found != lanes_.end()) {
      Lane& lane = found->second;
      if (!lane.queued.empty() && !pending_.has_room_for(lane.queued.front().message.body)) return;
      lane.waits_for_room = false;
    }
    send_queued(lanes_without_room_.pop());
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
    if (next.message.holder != 0 && core_.now() - next.stored_at > KeptBodies::wait_max)
      next.message.holder = 0;
    const std::size_t window = batch_window(group);
    const bool expired = core_.is_due(next.deadline);
    if (expired && next.message.ack != wire::AckMode::none) {
      PendingPublish failed = dequeue(lane, true);
      chains_.break_at(failed.chain);
      tell(failed, failure_ack(errc::timed_out));
      fail_behind(failed, failed.message.id.sequence, errc::timed_out);
    } else if (expired) {
      // AckMode::none never times out: the message leaves without credit.
      PendingPublish late = dequeue(lane, true);
      tell(late, {});
      keep(late.message);
      send(late.message, {});
    } else if (const auto way = send_on_loan(group, lane); way != loan::Borrower::Way::tree) {
      if (way == loan::Borrower::Way::wait) break;
    } else if (has_room(group, lane, window) && host_is_ready(group, lane)) {
      launch(lane, dequeue(lane, window != 0));
    } else {
      break;
    }
  }
  if (lane.queued.empty()) {
    if (lane.batches_in_flight == 0) lanes_.erase(found);
  } else if (expire_at_ == never) {
    expire_at_ = core_.start_timer(core_.now() + core_.config.request_retry_interval / 10);
  }
}

bool Publisher::host_is_ready(const Id& group, Lane& lane) {
  const wire::Publish& next = lane.queued.front().message;
  const auto& may_leave = lane.queued.front().may_leave;
  lane.waits_for_host =
      asks_host_ && ((may_leave && !may_leave()) ||
                     (!next.in_filters && !core_.events.ready_to_publish(group, next.name)));
  return !lane.waits_for_host;
}

void Publisher::resume(const Id& group) {
  const auto lane = lanes_.find(group);
  if (lane == lanes_.end()) return;
  // A loan calls this repeatedly, which must not postpone the retry that it is waiting for.
  if (lane->second.batches_in_flight == 0) lane->second.progress_at = core_.now();
  lanes_to_review_.push_back(group);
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

// The window that the group's root allows; 0 unless it is known to accept batches.
std::size_t Publisher::batch_window(const Id& group) {
  const std::size_t usual = core_.config.window_usual / 2;
  if (lines_.any(group)) return 0;
  if (is_local_root(group)) return core_.access.limits_rates() ? 0 : usual;
  const CachedRoot* cached = roots_known_.use(group);
  if (!cached) return 0;
  Duration round_trip = std::max(core_.pastry.round_trip(cached->root).value_or(Duration::zero()),
                                 core_.pastry.link_status(cached->root).round_trip);
  if (const PeerRef gateway = core_.events.log_gateway(group))  // it may be on the way
    round_trip = std::max(round_trip, core_.pastry.link_status(gateway).round_trip);
  const std::size_t distant = static_cast<std::size_t>(round_trip.count()) * bytes_per_microsecond;
  return std::min<std::size_t>(cached->window, std::max(usual, distant));
}

bool Publisher::has_room(const Id& group, Lane& lane, std::size_t window) {
  const wire::Publish& next = lane.queued.front().message;
  if (lane.parked != 0) return false;
  if (!pending_.has_room_for(next.body)) {
    if (!std::exchange(lane.waits_for_room, true)) lanes_without_room_.push(group);
    return false;
  }
  // A line paces its publishes itself.
  if (lane.batches_in_flight == 0 || lines_.any(group) || !core_.config.uses_windows) return true;
  if (lane.bytes_in_flight >= (window != 0 ? window : core_.config.window_min)) return false;
  if (lane.bytes_in_flight * lanes_.size() >= core_.config.window_budget / 2 &&
      bytes_in_flight_ >= core_.config.window_budget / 4)
    return false;
  const bool distant = window > core_.config.window_usual;
  if (lane.batches_in_flight >= (distant ? 3 : 1) * batches_in_flight_max) return false;
  if (is_local_root(group)) return true;
  const CachedRoot* cached = roots_known_.use(group);
  if (!cached)
    return lane.batches_in_flight < routed_in_flight_max && pending_.size() < routed_bursts_below;
  // If the root changes, everything in flight is sent again.
  if (distant && core_.pastry.group_backlog(cached->root, group) >=
                     link_queue_max(core_.config, lane.bytes_in_flight))
    return false;
  // A direct publish and a routed one could overtake each other.
  const PendingPublish* previous = pending_.find(pending_.last_before(group, next.id.sequence));
  // So could one that goes through a log gateway and one that does not.
  if (previous && previous->message.stored && next.stored &&
      previous->via != log_gateway_of(lane.queued.front()))
    return false;
  // So could one that the former root has yet to pass on.
  if (previous && !previous->routed && !previous->placed && previous->sent_to != cached->root)
    return false;
  return !previous || previous->routed == core_.pastry.suspected(cached->root);
}

// Takes the oldest batch, or only its first message.
PendingPublish Publisher::dequeue(Lane& lane, bool whole) {
  PendingPublish& front = lane.queued.front();
  queued_bytes_ -= memory_of(front);
  if (whole || front.message.count == 1) {
    PendingPublish publish = std::move(front);
    lane.queued.pop_front();
    if (publish.followers) queue_follower(lane, publish);
    return publish;
  }
  PendingPublish first = take_front(front, 1);
  queued_bytes_ += memory_of(front);
  return first;
}

void Publisher::launch(Lane& lane, PendingPublish&& publish) {
  wire::Publish& message = publish.message;
  const std::uint64_t sequence = message.id.sequence;
  const MonoTime now = core_.now();
  CachedRoot* cached = roots_known_.use(message.group);
  const PeerRef root = cached ? cached->root : PeerRef{};
  const PeerRef via = publish.via = log_gateway_of(publish);
  ask_for_loan(publish, cached);
  message.after = pending_.last_before(message.group, sequence);
  name_position(message);
  if (is_request(publish)) message.reply_within_ms = scribe::time_left(publish.replies_until, now);
  if (message.ack == wire::AckMode::members) message.within_ms = time_left(publish);
  if (message.ack == wire::AckMode::none) {
    tell(publish, {.root = root});
    publish.on_wait = nullptr;
    if (!via && !needs_ack(message, cached)) {
      if (cached) cached->unconfirmed += credit_cost(message);
      keep(message);
      if (cached && !cached->ordered) recovery_->source().sent_through(message.group, root);
      return send(message, root);
    }
    message.ack = wire::AckMode::root;
  }
  if (!message.chain) keep(message);

  publish.sent_to = root;
  publish.line_until = publish.deadline;
  publish.routed = !root || core_.pastry.suspected(root);
  note_transmission(lane, publish);
  publish.in_window = true;
  lane.bytes_in_flight += credit_cost(message);
  bytes_in_flight_ += credit_cost(message);
  ++lane.batches_in_flight;

  const bool in_line = lines_.any(message.group);
  if (in_line) publish.sent_to = {};  // or the root's failure would send it out of turn
  const MonoTime look_at = in_line ? publish.line_until : now + retry_interval(core_, publish);
  const wire::Publish copy = message;  // the ack may come within send()
  pending_.add(sequence, std::move(publish), core_.start_timer(look_at));
  if (in_line) {
    lines_.add(copy.group, sequence);
  } else if (via) {
    send_through(via, copy, root);
  } else {
    send(copy, root);
  }
}

const wire::Publish* Publisher::oldest_pending(const Id& group) {
  const std::vector<std::uint64_t> waiting = pending_.after(group, 0);
  return waiting.empty() ? nullptr : &pending_.find(waiting.front())->message;
}

void Publisher::withdraw(wire::Publish& failed) {
  recovery_->source().history().withdraw(failed.group, std::exchange(failed.chain, {}),
                                         failed.count);
}

void Publisher::leave_window(PendingPublish& pending) {
  const Id& group = pending.message.group;
  if (lanes_to_review_.empty() || lanes_to_review_.back() != group)
    lanes_to_review_.push_back(group);
  if (!std::exchange(pending.in_window, false)) return;
  Lane& lane = lanes_.at(group);
  lane.bytes_in_flight -= credit_cost(pending.message);
  bytes_in_flight_ -= credit_cost(pending.message);
  --lane.batches_in_flight;
  if (std::exchange(pending.parked, false)) --lane.parked;
}

void Publisher::fail_queued(const Id& group, const wire::PublishAck& ack,
                            const std::function<bool(const PendingPublish&)>& selects) {
  const auto lane = lanes_.find(group);
  if (lane == lanes_.end()) return;
  lane->second.queued.remove_if([&](PendingPublish& publish) {
    if (selects && !selects(publish)) return false;
    queued_bytes_ -= memory_of(publish);
    chains_.break_at(publish.chain);
    tell(publish, ack);
    return true;
  });
}

void Publisher::expire_queued() {
  expire_at_ = never;
  for (auto& [group, lane] : lanes_) {
    if (lane.queued.empty()) continue;
    // It waits only for room in the table, whose entries have timeouts of their own.
    if (lane.batches_in_flight == 0 && !core_.clock.is_stale(core_.now())) {
      lane.progress_at = core_.now();
      if (lane.waits_for_room && lane.queued.front().on_wait) lane.queued.front().on_wait();
      if (lane.waits_for_loan && ++lane.loan_reviews % 4 == 0) on_held({group});
    }
    lanes_to_review_.push_back(group);
  }
}

void Publisher::on_held(const wire::PublishHeld& held) {
  const auto found = lanes_.find(held.group);
  if (found == lanes_.end() || core_.clock.is_stale(core_.now())) return;
  Lane& lane = found->second;
  lane.progress_at = core_.now();
  lane.progress_from = held.overflow ? UINT64_MAX : held.first;
  for (const std::uint64_t sequence : pending_.after(held.group, 0)) {
    PendingPublish& pending = *pending_.find(sequence);
    restart_timeout(pending, lane.progress_at);
    if (pending.on_wait) pending.on_wait();
  }
  for (const PendingPublish& queued : lane.queued) {
    if (queued.on_wait) queued.on_wait();
  }
}

PeerRef Publisher::first_hop(const PendingPublish& pending) const {
  if (pending.via) return pending.via;
  return pending.sent_to ? pending.sent_to : core_.pastry.next_hop(pending.message.group);
}

void Publisher::note_transmission(Lane& lane, PendingPublish& pending) {
  pending.transmission = lane.transit.send();
  if (const PeerRef hop = first_hop(pending))
    pending.link_seen_at = core_.pastry.link_status(hop).bytes_sent;
}

// On a congested path, TCP may send nothing for seconds although the peer is alive.
bool Publisher::is_on_working_link(Lane& lane, PendingPublish& pending) {
  const PeerRef hop = first_hop(pending);
  if (!hop || lane.transit.has_arrived(pending.transmission)) return false;
  const bool queued = core_.pastry.group_backlog(hop, pending.message.group) != 0;
  lane.transit.observe(core_.pastry.link_progress(hop), queued);
  if (lane.transit.has_arrived(pending.transmission)) return false;
  const std::uint64_t sent = core_.pastry.link_status(hop).bytes_sent;
  const bool moved = std::exchange(pending.link_seen_at, sent) != sent;
  return (queued && moved) || core_.pastry.link_is_alive(hop);
}

// A publish that stays on a working link for several retry intervals shows that the link limits
// its group, unless other groups are what fills it.
void Publisher::note_slow_link(const Lane& lane, PendingPublish& pending) {
  if (++pending.reviews_on_link != slow_link_reviews || !pending.sent_to || pending.via ||
      2 * lane.bytes_in_flight <= bytes_in_flight_ ||
      core_.pastry.group_backlog(pending.sent_to, pending.message.group) == 0)
    return;
  core_.counters.slow_root_waits += pending.message.count;
  core_.events.root_is_slow(pending.message.name, pending.sent_to);
}

// A publish needs no retry while it waits its turn, at the root or on the link.
bool Publisher::postpone_retry(PendingPublish& pending) {
  if (!pending.in_window || lines_.any(pending.message.group)) return false;
  const std::uint64_t sequence = pending.message.id.sequence;
  Lane& lane = lanes_.at(pending.message.group);
  if (pending.retries < patient_retries_max && is_on_working_link(lane, pending)) {
    note_slow_link(lane, pending);
    lane.progress_at = core_.now();
    lane.progress_from = std::min(lane.progress_from, sequence);
    // Among hundreds of groups, its turn on the link can outlast a command's timeout.
    if (pending.on_wait && pending_.last_before(pending.message.group, sequence) == 0)
      pending.on_wait();
  }
  const MonoTime retry_at = lane.progress_at + retry_interval(core_, pending);
  if (sequence < lane.progress_from || core_.now() >= retry_at) return false;
  restart_timeout(pending, lane.progress_at);
  if (is_over(pending, sequence)) return false;
  pending_.look_again(sequence, std::min(retry_at, pending.deadline));
  return true;
}

// --- Sending, acknowledgements and retries ---

bool Publisher::is_local_root(const Id& group) const {
  const Group* known = table_.find(group);
  return known && known->serves_as_root();
}

// Whether to ask for an acknowledgement that the user does not want. Without one, a message would
// bypass the window, and could overtake an earlier one that has to be sent again.
bool Publisher::needs_ack(const wire::Publish& message, const CachedRoot* cached) const {
  if (!core_.config.uses_windows) return false;
  if (!cached || message.after != 0 || lines_.any(message.group) || is_local_root(message.group))
    return true;
  return core_.now() - cached->confirmed > core_.config.heartbeat_interval ||
         cached->unconfirmed + credit_cost(message) > unconfirmed_bytes_max;
}

void Publisher::send(const wire::Publish& publish, PeerRef root) {
  if (is_local_root(publish.group)) {
    local_root_(publish);
  } else if (root && root != core_.self && !core_.pastry.suspected(root)) {
    core_.send(root, publish);
  } else {
    core_.pastry.route(publish.group, publish);
  }
}

std::uint32_t Publisher::time_left(const PendingPublish& pending) const {
  return scribe::time_left(pending.deadline, core_.now());
}

// The same id, by routing: the root that was cached may be no more.
void Publisher::send_again(std::uint64_t sequence) {
  PendingPublish* pending = pending_.find(sequence);
  if (!pending) return;
  ++core_.counters.publish_retries;
  bypass_log_gateway(*pending);
  const bool turn = lines_.waits(pending->message.group, sequence);
  pending->routed = !turn;
  ++pending->retries;
  if (turn) pending->deadline = core_.now() + pending->time;
  const bool polls = pending->placed.has_value();
  if (pending->sent_to && !polls) {
    roots_known_.forget(pending->message.group, pending->sent_to);
    pending->sent_to = {};
  }
  if (pending->in_window) note_transmission(lanes_.at(pending->message.group), *pending);
  // What has its place gets no other from a root that has taken over since and does
  // not know it: it is to come after itself.
  const bool has_place = pending->overtaken || (polls && pending->placed->ordered);
  pending->message.after =
      has_place ? sequence : pending_.last_before(pending->message.group, sequence);
  name_position(pending->message);
  if (pending->message.within_ms != 0) pending->message.within_ms = time_left(*pending);
  if (pending->message.reply_within_ms != 0) {
    pending->message.reply_within_ms = scribe::time_left(pending->replies_until, core_.now());
  }
  const Duration pause = polls ? core_.config.request_timeout / poll_share : core_.retry_interval();
  const MonoTime next = core_.now() + pause;
  pending_.look_again(sequence, std::min(next, pending->deadline));
  core_.wake_at(pending_.next_deadline());
  const wire::Publish message = pending->message;  // the ack may come within the call
  if (turn) {
    lines_.take_turn(message.group, sequence);
    const CachedRoot* cached = roots_known_.use(message.group);
    send(message, cached ? cached->root : PeerRef{});
  } else {
    core_.pastry.route(message.group, message);
  }
}

void Publisher::finish(std::uint64_t sequence, const wire::PublishAck& ack) {
  const auto pending = conclude(sequence, ack);
  if (!pending) return;
  const Id group = pending->message.group;
  const auto error = static_cast<errc>(ack.error);
  if (error == errc::limit) {
    refuse_behind(group, sequence, ack);
  } else if (error != errc{}) {
    fail_behind(*pending, sequence, error);
  }
  leave_line(group, sequence);
}

std::unique_ptr<PendingPublish> Publisher::conclude(std::uint64_t sequence,
                                                    const wire::PublishAck& ack) {
  auto pending = pending_.take(sequence);
  if (pending) leave_window(*pending);
  // The publish of a stored message fails only if its log has been deleted.
  if (pending && ack.error != 0 && (!pending->message.stored || ack.deleted))
    withdraw(pending->message);
  if (!pending || !pending->done) return pending;
  // The caller decides for a deleted name that may have other subscribers.
  if (ack.error != 0 && !(ack.deleted && ack.no_members)) chains_.break_at(pending->chain);
  tell(*pending, ack);
  return pending;
}

void Publisher::tell(PendingPublish& pending, const wire::PublishAck& ack,
                     boost::system::error_code error) {
  PublishOutcome outcome;
  outcome.error = error;
  if (ack.error != 0) outcome.error = static_cast<errc>(ack.error);
  if (outcome.error == errc::timed_out && pending.out_of_reach)
    outcome.error = explained(errc::timed_out, ErrorCause::out_of_reach);
  outcome.id = wire::first_id(pending.message);
  outcome.offset = pending.offset;
  outcome.count = pending.message.count;
  outcome.root = ack.root;
  // If the batch was split on its way, its positions need not be consecutive.
  if (ack.count == outcome.count && ack.sequence >= outcome.count) {
    outcome.epoch = ack.epoch;
    outcome.sequence = ack.sequence - (outcome.count - 1);
  }
  if (ack.deleted) {
    // A gateway goes on storing until it hears of the deletion, but nobody reads that log again.
    outcome.error = explained(errc::no_such_group, ErrorCause::deleted);
  } else if (const wire::Position& last = pending.message.stored) {
    // Subscribers read a stored message from the log if its multicast fails.
    outcome.only_stored = std::exchange(outcome.error, {}).failed();
    outcome.persisted = true;
    outcome.duplicate = pending.duplicate;
    outcome.epoch = last.epoch;
    outcome.sequence = last.sequence - (outcome.count - 1);
  }
  outcome.reach = ack.reach;
  outcome.recoverable = static_cast<bool>(pending.message.chain);
  outcome.no_members = ack.no_members && !outcome.persisted;
  outcome.members_missing = ack.members_missing;
  outcome.retry_after = std::chrono::milliseconds(ack.retry_after_ms);
  // A root that does not track it says nothing of anybody.
  const bool tracked = pending.message.ack == wire::AckMode::members;
  if (tracked && !ack.reach.complete && nothing_missed(ack.reach)) miss_unnamed(outcome.reach, 1);
  core_.upcalls.call([done = std::exchange(pending.done, nullptr), outcome] { done(outcome); });
}

void Publisher::on_publish_ack(PeerRef, const wire::PublishAck& ack) {
  const PeerDescriptor& self = core_.env.peers()[core_.self];
  if (ack.id.publisher != self.id || ack.id.incarnation != self.incarnation) return;
  PendingPublish* pending = pending_.find(ack.id.sequence);
  if (!pending || park_if_group_is_missing(*pending, ack)) return;
  if (ack.error == static_cast<std::uint16_t>(errc::unsupported)) {
    const Id group = pending->message.group;
    if (ack.root && ack.root != core_.self)
      roots_known_.set(group, ack.root, core_.now(), ack.ordered, ack.window);
    if (is_storable(*pending)) store_all(group);
    return;
  }
  if (ack.error ==
      static_cast<std::uint16_t>(errc::no_storage)) {  // the log gateway lacks the body
    if (pending->via) send_again(ack.id.sequence);
    return;
  }
  if (ack.error == static_cast<std::uint16_t>(errc::lost_root))
    return on_other_order(*pending, {ack.epoch, ack.sequence});
  if (ack.ordered && ack.error == 0) note_position(*pending, ack);
  pending->via = {};
  if (ack.error == 0 && (!ack.ordered || is_filter_group(pending->message.name)))
    recovery_->source().sent_through(pending->message.group, ack.root);
  if (ack.root && ack.error == 0 && ack.root != core_.self) {
    roots_known_.set(pending->message.group, ack.root, core_.now(), ack.ordered, ack.window);
    if (CachedRoot* cached = roots_known_.use(pending->message.group))
      cached->has_members = !ack.no_members;
  }
  if (pending->in_window && ack.retry_after_ms == 0 && !core_.clock.is_stale(core_.now())) {
    Lane& lane = lanes_.at(pending->message.group);
    lane.progress_at = core_.now();
    // If this one had to be sent again, the later ones may be lost as well.
    lane.progress_from = pending->retries != 0 ? UINT64_MAX : ack.id.sequence + 1;
    if (pending->retries == 0) lane.transit.acknowledged(pending->transmission);
  }
  if (ack.ordered && ack.error == 0) mark_overtaken(pending->message.after);
  if (ack.retry_after_ms != 0 && back_off(*pending, ack)) return;
  if (!ack.pending) return finish(ack.id.sequence, ack);
  if (pending->message.ack == wire::AckMode::members) wait_on(*pending, ack);
}

// Those of its chain. Nobody knows whether one that has been sent arrives, but sent again
// it would have a place without the one before it; unless that was refused: then its own
// answer is on the way.
void Publisher::fail_behind(const PendingPublish& failed, std::uint64_t sequence, errc error) {
  if (!chains_.is_broken(failed.chain)) return;
  const Id& group = failed.message.group;
  const bool refused = !is_in_doubt(error);
  for (const std::uint64_t later : pending_.after(group, sequence)) {
    const PendingPublish& pending = *pending_.find(later);
    const bool sent = !lines_.waits(group, later);
    if (pending.chain != failed.chain || (sent && refused)) continue;
    const errc told = sent ? error : errc::chain_broken;
    lines_.leave(group, later);
    conclude(later, {pending.message.id, static_cast<std::uint16_t>(told)});
  }
  fail_queued(group, failure_ack(errc::chain_broken),
              [&](const PendingPublish& queued) { return queued.chain == failed.chain; });
}

// The root gives a message its place once it knows the one that it comes after: so
// that has its place as well, though word of it got lost.
void Publisher::mark_overtaken(std::uint64_t sequence) {
  for (PendingPublish* pending = pending_.find(sequence); pending && !pending->overtaken;
       pending = pending_.find(pending->message.after)) {
    pending->overtaken = true;
  }
}

// The root has it.
void Publisher::wait_on(PendingPublish& pending, const wire::PublishAck& ack) {
  leave_line(pending.message.group, ack.id.sequence);
  leave_window(pending);
  pending.placed = ack;
  pending.rerouted = false;
  pending.sent_to = ack.root == core_.self ? PeerRef{} : ack.root;
  const MonoTime next = core_.now() + core_.config.request_timeout / poll_share;
  pending_.look_again(ack.id.sequence, std::min(next, pending.deadline));
  core_.wake_at(pending_.next_deadline());
}

void Publisher::on_root_address(const wire::RootAddress& address) {
  if (address.root && address.root != core_.self) {
    roots_known_.set(address.group, address.root, core_.now());
  }
}

void Publisher::peer_failed(PeerRef peer) {
  for (const std::uint64_t sequence : pending_.sent_to(peer)) {
    PendingPublish& pending = *pending_.find(sequence);
    pending.root_failed = true;
    // Whoever is the root now may not have it. But in an order its place counts, even
    // if it got lost with that root: another one would be behind later messages.
    if (pending.placed && !pending.placed->ordered) pending.placed.reset();
  }
  // A new root may wait for any failed peer near it, so failures in a row add up.
  if (!core_.pastry.has_left(peer)) {
    outages().note_evicted(peer);
    for (const auto& [group, lane] : lanes_) {
      const std::vector<std::uint64_t> waiting = pending_.after(group, 0);
      if (!waiting.empty() && awaits_failover(*pending_.find(waiting.front())))
        on_held({.group = group, .overflow = true});
    }
  }
  avoid(peer);
}

void Publisher::avoid(PeerRef peer) {
  roots_known_.forget_peer(peer);
  if (!core_.config.reacts_to_failures) return;
  for (const std::uint64_t sequence : pending_.sent_to(peer)) {
    // The way may lead to it yet, and each that is refused would bring all of them here again.
    PendingPublish* pending = pending_.find(sequence);
    // Another's retry has ended it, or its own time has, and it is about to be told.
    if (!pending || is_over(*pending, sequence)) continue;
    if (!pending->placed || !std::exchange(pending->rerouted, true)) send_again(sequence);
  }
}

void Publisher::tick() {
  if (core_.now() >= expire_at_) expire_queued();
  for (const std::uint64_t sequence : pending_.take_due(core_.now())) review(sequence);
}

bool Publisher::is_over(const PendingPublish& pending, std::uint64_t sequence) const {
  const bool waits = lines_.waits(pending.message.group, sequence);
  return core_.now() >= (waits ? pending.line_until : pending.deadline);
}

void Publisher::review(std::uint64_t sequence) {
  PendingPublish* pending = pending_.find(sequence);
  if (!pending) return;  // another's retry has ended it
  if (postpone_retry(*pending) || wait_out_outage(*pending)) return;
  const Id& group = pending->message.group;
  if (is_over(*pending, sequence)) {
    give_up(*pending, sequence);
  } else if (lines_.waits(group, sequence) && !lines_.is_next(group, sequence)) {
    pending_.look_again(sequence, pending->line_until);
  } else {
    send_again(sequence);
  }
}

void Publisher::give_up(const PendingPublish& pending, std::uint64_t sequence) {
  wire::PublishAck result{pending.message.id};
  if (pending.placed) {
    result = *pending.placed;
    result.pending = false;
  } else if (lines_.waits(pending.message.group, sequence)) {
    const auto [ordered, retry_after_ms] = lines_.refusal(pending.message.group);
    result.error = static_cast<std::uint16_t>(errc::limit);
    result.ordered = ordered;
    result.retry_after_ms = retry_after_ms;
  } else {
    const errc error = pending.root_failed ? errc::lost_root : errc::timed_out;
    result.error = static_cast<std::uint16_t>(error);
  }
  finish(sequence, result);
}

void Publisher::shut_down() {
  for (const std::uint64_t sequence : pending_.all()) {
    finish(sequence, failure_ack(errc::shutting_down));
  }
  for (const auto& [group, lane] : lanes_)
    fail_queued(group, failure_ack(errc::shutting_down), nullptr);
}

}  // namespace canopy::scribe
