#include "overlay/scribe/publish/publisher.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/common/housekeeping.hpp"
#include "overlay/scribe/common/time_left.hpp"
#include "overlay/scribe/publish/publish_outcome.hpp"
#include "overlay/scribe/recovery/recovery.hpp"

namespace canopy::scribe {
namespace {

// A link is reported as slow when the retry timer has found one publish on it this often.
constexpr std::uint32_t slow_link_reviews = 3;
// A root that has a publish with AckMode::members is polled this often per request timeout.
constexpr int root_polls_per_timeout = 2;
// After this many retries, time on the link counts towards the timeout. Otherwise the publisher
// would wait for a root that never answers as long as retries keep the link busy.
constexpr std::uint32_t patient_retries_max = 3;
// After this many retries, another peer's failure no longer restarts the timeout.
constexpr std::uint32_t failover_retries_max = 15;
// The link from a log gateway to the root cannot be watched from here, so a retry waits longer.
constexpr int retry_intervals_with_log_gateway = 3;

// The time for member acknowledgements is the user's choice, so a failover does not extend it.
bool awaits_failover(const PendingPublish& publish) {
  return publish.retries != 0 && publish.retries < failover_retries_max &&
         publish.message.ack != wire::AckMode::members;
}

// A parent forgets a silent child after Config::child_expiry, so a longer wait would be useless.
Duration tracked_time(const Environment& core, Duration wished) {
  const Config& config = core.config;
  const Duration time =
      wished == Duration::zero() ? core.operation_time(config.tracked_timeout) : wished;
  return std::clamp<Duration>(time, std::chrono::milliseconds(1), config.child_expiry);
}

// Whether the message may arrive despite this error.
bool is_in_doubt(errc error) {
  return error == errc::timed_out || error == errc::lost_root || error == errc::shutting_down;
}

}  // namespace

Publisher::Publisher(Environment& core, const GroupTable& table, LazyRecovery& recovery,
                     DirectPaths::Owner& direct, LocalRoot local_root)
    : core_(core),
      table_(table),
      recovery_(recovery),
      paths_(direct),
      local_root_(std::move(local_root)),
      pending_(core.config.pending_publishes_max, core.config.pending_bytes_max),
      roots_known_(core.config.root_cache_max) {}

// --- Accepting and sending ---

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
  // A publish must not overtake those in its group's lane.
  DirectOutlet::Path* path = outlet().ready_path(name, ack, body.size(), terms);
  if (path && !lanes_.contains(path->group)) {
    const wire::MessageId id = core_.next_message_id(terms.count);
    outlet().send(*path, {std::move(body), id.sequence, terms.count, 0,
                          direct::flags_of(terms, ack), std::move(done), terms.on_wait});
    return id;
  }
  const Id group = id_of(name);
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
                     .in_filters = terms.in_filters,
                     .in_routes = terms.in_routes};
  publish.done = std::move(done);
  publish.timeout = ack == wire::AckMode::members
                        ? tracked_time(core_, terms.within)
                        : core_.operation_time(core_.config.request_timeout);
  publish.deadline = core_.now() + publish.timeout;
  publish.replies_until = terms.replies_until;
  publish.chain = terms.chain;
  publish.on_wait = terms.on_wait;
  publish.may_leave = terms.may_leave;
  publish.labels = terms.labels;
  allow_for_outage(publish, terms);
  if (is_storable(publish) && (is_captured(publish) || core_.events.stores(group, name))) {
    // Earlier publishes may still wait for the root to say that the group is durable. They are
    // stored first, because the log takes ids only in their order.
    if (Lane* lane = find_mapped(lanes_, group); lane && lane->may_be_storable) {
      lane->may_be_storable = false;
      store_all(group);
    }
    store(std::move(publish));
    return id;
  }
  Lane& lane = lanes_.push(std::move(publish));
  lane.may_be_storable = true;
  send_queued(group);
  return id;
}

errc Publisher::refusal(const wire::GroupName& name, const Buffer& body) const {
  if (core_.departing) return errc::shutting_down;
  if (!core_.pastry.active()) return errc::not_active;
  if (!valid_name(name)) return errc::bad_name;
  if (body.size() > core_.config.body_max) return errc::too_large;
  // The messages in a carrier's loads have been admitted already.
  const bool fits = lanes_.queued_bytes() < core_.config.pending_bytes_max || is_carrier(name);
  return fits ? errc{} : errc::queue_full;
}

// Remembers the latest name, because hashing it would be a large part of a lone publish's latency.
const Id& Publisher::id_of(const wire::GroupName& name) {
  if (!latest_group_) latest_group_ = std::make_unique<std::pair<wire::GroupName, Id>>();
  if (latest_group_->first != name)
    *latest_group_ = {name, group_id(name, core_.pastry.config().id_bits)};
  return latest_group_->second;
}

bool Publisher::is_local_root(const Id& group) const {
  const Group* known = table_.find(group);
  return known && known->serves_as_root();
}

// `root` is the cached root, and may be empty.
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

const wire::Publish* Publisher::oldest_pending(const Id& group) {
  const std::vector<std::uint64_t> waiting = pending_.after(group, 0);
  return waiting.empty() ? nullptr : &pending_.find(waiting.front())->message;
}

std::uint64_t Publisher::answered_index(const Id& group, wire::Chain end) {
  for (auto waiting = pending_.after(group, 0); !waiting.empty(); waiting.pop_back()) {
    const wire::Publish& message = pending_.find(waiting.back())->message;
    if (message.chain.stream != end.stream || message.chain.index != end.index) break;
    end.index -= message.count;
  }
  return end.index;
}

std::uint64_t Publisher::last_in_flight(const Id& group) const {
  return pending_.last_before(group, UINT64_MAX);
}

std::size_t Publisher::backlog(const Id& group) const {
  const Lane* lane = find_mapped(lanes_, group);
  if (!lane) return 0;
  return lane->bytes_in_flight +
         (lane->queued.empty() ? 0 : lane->queued.front().message.body.size());
}

// --- Answers ---

void Publisher::on_publish_ack(PeerRef, const wire::PublishAck& ack) {
  const PeerDescriptor& self = core_.env.peers()[core_.self];
  if (ack.id.publisher != self.id || ack.id.incarnation != self.incarnation) return;
  PendingPublish* pending = pending_.find(ack.id.sequence);
  if (!pending) return;
  if (park_if_group_is_missing(*pending, ack)) return;

  // Three errors do not end the publish, but say how it must be sent.
  const errc error = error_of(ack);
  if (error == errc::unsupported) {  // The group is durable, so a log must store it first.
    const Id group = pending->message.group;
    if (ack.root && ack.root != core_.self)
      roots_known_.set(group, ack.root, core_.now(), ack.ordered, ack.window);
    if (is_storable(*pending)) store_all(group);
    return;
  }
  if (error == errc::no_storage) {  // The log gateway lacks the body.
    if (pending->via) send_again(ack.id.sequence);
    return;
  }
  if (error == errc::lost_root) {  // The root's order lacks the position that the publish names.
    on_other_order(*pending, {ack.epoch, ack.sequence});
    return;
  }

  const bool has_position = ack.ordered && error == errc{};
  if (has_position) note_position(*pending, ack);
  pending->via = {};
  if (error == errc{}) note_root(*pending, ack);
  note_progress(*pending, ack);
  if (has_position) mark_overtaken(pending->message.after);
  if (error == errc::limit && ack.retry_after_ms != 0) {
    if (back_off(*pending, ack)) return;
  }
  if (!ack.pending) {
    finish(ack.id.sequence, ack);
  } else if (pending->message.ack == wire::AckMode::members) {
    await_members(*pending, ack);
  }
}

// Remembers the root that has accepted the publish, for recovery and for later publishes.
void Publisher::note_root(const PendingPublish& pending, const wire::PublishAck& ack) {
  const Id& group = pending.message.group;
  if (!ack.ordered) recovery_->source().sent_through(group, ack.root);
  if (!ack.root || ack.root == core_.self) return;
  roots_known_.set(group, ack.root, core_.now(), ack.ordered, ack.window);
  if (CachedRoot* cached = roots_known_.use(group)) cached->has_members = !ack.no_members;
}

// An answer shows that the root is working through the lane's publishes. That does not hold for a
// rate limit's refusal, or for an answer that may have waited in a socket during a stall.
void Publisher::note_progress(const PendingPublish& pending, const wire::PublishAck& ack) {
  if (!is_in_window(pending) || ack.retry_after_ms != 0 || core_.clock.is_stale(core_.now()))
    return;
  Lane& lane = lanes_.at(pending.message.group);
  lane.progress_at = core_.now();
  if (pending.retries == 0) {
    lane.progress_from = ack.id.sequence + 1;
    lane.transit.acknowledged(pending.transmission);
  } else {
    // This publish had to be sent again, so the later ones may be lost as well.
    lane.progress_from = Lane::no_sequence;
  }
}

// An ordered group's root gives a message a position only after the one that it names in `after`.
// All of its predecessors therefore have positions, even if their acknowledgements were lost.
void Publisher::mark_overtaken(std::uint64_t sequence) {
  PendingPublish* pending = pending_.find(sequence);
  while (pending && !pending->overtaken) {
    pending->overtaken = true;
    pending = pending_.find(pending->message.after);
  }
}

// The root has the publish, and will answer again when the members have acknowledged it.
void Publisher::await_members(PendingPublish& pending, const wire::PublishAck& ack) {
  leave_line(pending.message.group, ack.id.sequence);
  lanes_.leave_window(pending, PublishStage::placed);
  pending.placement = ack;
  pending.sent_to = ack.root == core_.self ? PeerRef{} : ack.root;
  const MonoTime next = core_.now() + core_.config.request_timeout / root_polls_per_timeout;
  pending_.look_again(ack.id.sequence, std::min(next, pending.deadline));
  core_.wake_at(pending_.next_deadline());
}

void Publisher::on_held(const wire::PublishHeld& held) {
  Lane* lane = find_mapped(lanes_, held.group);
  if (!lane || core_.clock.is_stale(core_.now())) return;
  lane->progress_at = core_.now();
  // After an overflow the root lacks some publishes, so no retry is postponed.
  lane->progress_from = held.overflow ? Lane::no_sequence : held.first;
  for (const std::uint64_t sequence : pending_.after(held.group, 0)) {
    PendingPublish& pending = *pending_.find(sequence);
    restart_timeout(pending, lane->progress_at);
    if (pending.on_wait) pending.on_wait();
  }
  for (const PendingPublish& queued : lane->queued) {
    if (queued.on_wait) queued.on_wait();
  }
}

void Publisher::on_root_address(const wire::RootAddress& address) {
  if (address.root && address.root != core_.self) {
    roots_known_.set(address.group, address.root, core_.now());
  }
}

// --- Failures of peers ---

void Publisher::peer_failed(PeerRef peer) {
  for (const std::uint64_t sequence : pending_.sent_to(peer)) {
    PendingPublish& pending = *pending_.find(sequence);
    pending.root_failed = true;
    // The next root may lack the message, and must then accept it anew. In an ordered group it
    // keeps its position even so, because a new position would put it behind later messages.
    if (is_placed(pending) && !pending.placement->ordered)
      change_stage(pending, PublishStage::orphaned);
  }
  if (!core_.pastry.has_left(peer)) {
    outages().note_evicted(peer);
    // A new root may wait for any failed peer near it, so each failure restarts the timeouts.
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
    PendingPublish* pending = pending_.find(sequence);
    // An earlier retry in this loop may have ended the publish. If it has expired, its timer will.
    if (!pending || is_expired(*pending, sequence)) continue;
    // A placed publish keeps `sent_to`, and its route may still lead to the unreachable peer. It
    // is routed only once, or each failed attempt would send all such publishes again.
    if (pending->stage == PublishStage::rerouted) continue;
    if (pending->stage == PublishStage::placed) change_stage(*pending, PublishStage::rerouted);
    send_again(sequence);
  }
}

// --- Retries ---

void Publisher::tick() {
  if (core_.now() >= review_queues_at_) review_queues();
  for (const std::uint64_t sequence : pending_.take_due(core_.now())) review(sequence);
}

// The timer of a sent publish has fired.
void Publisher::review(std::uint64_t sequence) {
  PendingPublish* pending = pending_.find(sequence);
  if (!pending) return;  // The review of another publish has ended it.
  if (postpone_retry(*pending)) return;
  if (wait_out_outage(*pending)) return;
  const Id& group = pending->message.group;
  if (is_expired(*pending, sequence)) {
    give_up(*pending, sequence);
  } else if (lines_.waits(group, sequence) && !lines_.is_next(group, sequence)) {
    pending_.look_again(sequence, pending->line_until);
  } else {
    send_again(sequence);
  }
}

bool Publisher::is_expired(const PendingPublish& pending, std::uint64_t sequence) const {
  const bool waits = lines_.waits(pending.message.group, sequence);
  return core_.now() >= (waits ? pending.line_until : pending.deadline);
}

// A publish needs no retry while it waits for its turn, at the root or on the link. Returns
// whether its timer has been set again for that reason.
bool Publisher::postpone_retry(PendingPublish& pending) {
  if (!is_in_window(pending) || lines_.any(pending.message.group)) return false;
  const std::uint64_t sequence = pending.message.id.sequence;
  Lane& lane = lanes_.at(pending.message.group);
  if (pending.retries < patient_retries_max && is_on_working_link(lane, pending)) {
    note_slow_link(lane, pending);
    lane.progress_at = core_.now();
    lane.progress_from = std::min(lane.progress_from, sequence);
    // Among hundreds of groups, the wait for the link can outlast a command's timeout, so the
    // oldest publish tells its caller that it is still waiting.
    if (pending.on_wait && pending_.last_before(pending.message.group, sequence) == 0)
      pending.on_wait();
  }
  const MonoTime retry_at = lane.progress_at + retry_interval_of(pending);
  if (sequence < lane.progress_from || core_.now() >= retry_at) return false;
  restart_timeout(pending, lane.progress_at);
  if (is_expired(pending, sequence)) return false;
  pending_.look_again(sequence, std::min(retry_at, pending.deadline));
  return true;
}

Duration Publisher::retry_interval_of(const PendingPublish& pending) const {
  return core_.retry_interval() * (pending.via ? retry_intervals_with_log_gateway : 1);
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

// Whether the publish has not reached its first hop yet, although the link works. Updates what the
// lane and the publish know of that link.
bool Publisher::is_on_working_link(Lane& lane, PendingPublish& pending) {
  const PeerRef hop = first_hop(pending);
  if (!hop || lane.transit.has_arrived(pending.transmission)) return false;
  const bool queued = core_.pastry.group_backlog(hop, pending.message.group) != 0;
  lane.transit.observe(core_.pastry.link_progress(hop), queued);
  if (lane.transit.has_arrived(pending.transmission)) return false;
  const std::uint64_t sent = core_.pastry.link_status(hop).bytes_sent;
  const bool moved = pending.link_seen_at != sent;
  pending.link_seen_at = sent;
  // On a congested path, TCP may send nothing for seconds although the peer is alive.
  return (queued && moved) || core_.pastry.link_is_alive(hop);
}

// A publish that stays on a working link for several retry intervals shows that the link limits
// its group, unless other groups are what fills it.
void Publisher::note_slow_link(const Lane& lane, PendingPublish& pending) {
  ++pending.reviews_on_link;
  if (pending.reviews_on_link != slow_link_reviews) return;
  const bool is_link_to_root = pending.sent_to && !pending.via;
  if (!is_link_to_root || !lanes_.dominates(lane)) return;
  if (core_.pastry.group_backlog(pending.sent_to, pending.message.group) == 0) return;
  core_.counters.slow_root_waits += pending.message.count;
  core_.events.root_is_slow(pending.message.name, pending.sent_to);
}

// Sends the publish again under the same id. It is routed, because the cached root may have failed.
// Only a publish whose turn in a line has come goes to the cached root.
void Publisher::send_again(std::uint64_t sequence) {
  PendingPublish* pending = pending_.find(sequence);
  if (!pending) return;
  ++core_.counters.publish_retries;
  bypass_log_gateway(*pending);
  const bool takes_turn = lines_.waits(pending->message.group, sequence);
  pending->routed = !takes_turn;
  ++pending->retries;
  if (takes_turn) pending->deadline = core_.now() + pending->timeout;
  const bool polls = is_placed(*pending);
  if (pending->sent_to && !polls) {
    roots_known_.forget(pending->message.group, pending->sent_to);
    pending->sent_to = {};
  }
  if (is_in_window(*pending)) note_transmission(lanes_.at(pending->message.group), *pending);
  // A message that has a position names itself as its predecessor. A new root that does not know
  // the message then cannot give it a second position.
  const bool has_position = pending->overtaken || (polls && pending->placement->ordered);
  pending->message.after =
      has_position ? sequence : pending_.last_before(pending->message.group, sequence);
  name_position(pending->message);
  if (pending->message.within_ms != 0) pending->message.within_ms = time_left(*pending);
  if (pending->message.reply_within_ms != 0) {
    pending->message.reply_within_ms = scribe::time_left(pending->replies_until, core_.now());
  }
  const Duration pause =
      polls ? core_.config.request_timeout / root_polls_per_timeout : core_.retry_interval();
  const MonoTime next = core_.now() + pause;
  pending_.look_again(sequence, std::min(next, pending->deadline));
  core_.wake_at(pending_.next_deadline());
  // An acknowledgement within the call would destroy `pending`, so a copy is sent.
  const wire::Publish message = pending->message;
  if (takes_turn) {
    lines_.take_turn(message.group, sequence);
    const CachedRoot* cached = roots_known_.use(message.group);
    send(message, cached ? cached->root : PeerRef{});
  } else {
    core_.pastry.route(message.group, message);
  }
}

// --- Outcomes ---

// Ends an expired publish with the best answer that is known.
void Publisher::give_up(const PendingPublish& pending, std::uint64_t sequence) {
  wire::PublishAck result{pending.message.id};
  if (is_placed(pending)) {
    result = *pending.placement;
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

// Ends a sent publish, and the later ones that must fail with it.
void Publisher::finish(std::uint64_t sequence, const wire::PublishAck& ack) {
  const auto pending = conclude(sequence, ack);
  if (!pending) return;
  const Id group = pending->message.group;
  const errc error = error_of(ack);
  if (error == errc::limit) {
    refuse_behind(group, sequence, ack);
  } else if (error != errc{}) {
    fail_behind(*pending, sequence, error);
  }
  leave_line(group, sequence);
}

// Ends only this publish, and leaves its line to the caller. Returns null if it has ended before.
std::unique_ptr<PendingPublish> Publisher::conclude(std::uint64_t sequence,
                                                    const wire::PublishAck& ack) {
  auto pending = pending_.take(sequence);
  if (!pending) return pending;
  lanes_.leave_window(*pending, PublishStage::outside);
  // The publish of a stored message fails only if its log has been deleted.
  if (ack.error != 0 && (!pending->message.stored || ack.deleted)) withdraw(pending->message);
  if (!pending->done) return pending;
  // A deleted name may have subscribers outside its group. The caller then decides whether the
  // publish has failed, and breaks the chain itself.
  const bool caller_decides = ack.deleted && ack.no_members;
  if (ack.error != 0 && !caller_decides) chains_.break_at(pending->chain);
  complete(*pending, outcome_of(*pending, ack));
  return pending;
}

// Marks the kept copy as failed, so that members do not recover it.
void Publisher::withdraw(wire::Publish& failed) {
  recovery_->source().history().withdraw(failed.group, failed.chain, failed.count);
  failed.chain = {};
}

// Fails the later publishes in the chain of `failed`. One that has been sent may have arrived, but
// a retry could deliver it without its predecessor, so it fails with the same error. If the root
// has refused the predecessor, however, the sent one waits for its own answer, which is on its way.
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

void Publisher::fail_queued(const Id& group, const wire::PublishAck& ack,
                            const std::function<bool(const PendingPublish&)>& selects) {
  lanes_.remove_if(group, selects, [&](PendingPublish& queued) {
    chains_.break_at(queued.chain);
    complete(queued, outcome_of(queued, ack));
  });
}

// Schedules the completion, which the publish must still have.
void Publisher::complete(PendingPublish& pending, const PublishOutcome& outcome) {
  core_.upcalls.call([done = std::exchange(pending.done, nullptr), outcome] { done(outcome); });
}

void Publisher::shut_down() {
  const wire::PublishAck ack = failure_ack(errc::shutting_down);
  for (const std::uint64_t sequence : pending_.all()) finish(sequence, ack);
  for (const auto& [group, lane] : lanes_)
    fail_queued(group, ack, [](const PendingPublish&) { return true; });
}

}  // namespace canopy::scribe
