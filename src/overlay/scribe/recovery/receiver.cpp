#include "overlay/scribe/recovery/receiver.hpp"

#include <algorithm>
#include <utility>

#include "overlay/scribe/common/planted_bug.hpp"

namespace canopy::scribe::recovery {

namespace {
// A fetch or a survey waits for one such part of a heartbeat interval, because a hole may be
// nothing but two messages that have changed places.
constexpr int fetch_delay_share = 20;
constexpr int survey_delay_share = 5;
// A member that holds this much back makes publishers wait, as long as its holes are shrinking.
constexpr std::size_t catching_up_bytes = std::size_t{4} << 20;
constexpr int catching_up_heartbeats = 3;
// A full link prolongs the wait for a hole up to this many heartbeat intervals.
constexpr int delayed_heartbeats_max = 300;

// Whether the tree's counter shows that a message is missing, or may still be on its way.
bool has_open_count(const Group& group) { return group.losses && !group.losses->is_settled(); }
}  // namespace

// Gives the member what its Inbox releases.
class Receiver::Delivery final : public Inbox::Output {
 public:
  Delivery(Receiver& receiver, const Group& group, const Id& id)
      : receiver_(receiver), context_(receiver.context_), group_(group), id_(id) {}

  void deliver(wire::Multicast&& message, bool was_held) override {
    // The member has had this message, or a report in its place, while the group was ordered.
    if (!was_held && group_.former_order &&
        group_.former_order->latest.latest_of(message.id) >= message.id.sequence)
      return;
    if (!was_held) context_.core.counters.messages_recovered += message.count;
    message.group = id_;
    message.chain.delayed = true;
    message.epoch = 0;
    if (message.tracking.within_ms != 0)
      context_.core.upcalls.call(
          [&host = context_.host, id = message.id] { host.acknowledge(id); });
    receiver_.deliver(std::move(message));
  }

  // A position shows that a create has made the group ordered, which this member has yet to learn.
  // It then gets the batch in its order, and would have it twice.
  bool takes(const KeptBatch& batch) const override {
    return !batch.position || group_.order || group_.former_order;
  }

  void lose(std::uint64_t count, const Mark& end) override {
    // If the group has just got an order or a log, some of the messages may still come from there.
    const std::uint64_t certain = group_.recovers() ? count : 0;
    const bool follows_congestion =
        context_.now() < group_.recovery.inbox->congested_at + context_.core.config.outage_max();
    context_.host.report_loss(group_, id_, certain,
                              follows_congestion ? LossCause::congestion : LossCause::peer_failure);
    if (certain != 0)
      context_.core.upcalls.call(
          [&events = context_.core.events, id = id_, end] { events.passed_over(id, end); });
  }

 private:
  Receiver& receiver_;
  const Context& context_;
  const Group& group_;
  const Id id_;
};

bool Receiver::applies_to(const Group& group) const {
  return group.is_member() && group.recovers() && context_.core.config.maintenance;
}

Inbox& Receiver::inbox_of(Group& group) {
  // A stream must be remembered for longer than a root may list it, or it would be fetched again.
  if (!group.recovery.inbox) {
    group.recovery.inbox =
        std::make_shared<Inbox>(context_.table.inbox_bytes, 3 * context_.core.config.retention);
  }
  return *group.recovery.inbox;
}

void Receiver::begin_membership(Group& group, const Id& id) {
  group.recovery.joined_at = context_.now();
  suspicions_.erase(id);
  set_catching_up(group, id, false);
  if (!group.is_member()) group.recovery.inbox.reset();
  if (!group.recovery.inbox) return;
  // Messages may have come before the join was complete. Those missing since then may be older than
  // the join too, so their ages decide again.
  for (Inbox::Stream& stream : group.recovery.inbox->streams()) stream.started = false;
}

// --- Messages ---

// A parent cannot tell a child that was paused or out of reach from a slow one, so it reports
// congestion for both.
void Receiver::note_congestion(Group& group) {
  const MonoTime outage_at = std::max(stalled_at_, group.recovery.rejoined_at);
  if (context_.now() >= outage_at + context_.core.config.outage_max())
    inbox_of(group).congested_at = context_.now();
}

bool Receiver::is_congested(const Inbox& inbox) const {
  return context_.now() < inbox.congested_at + context_.core.config.flow.recovery_time;
}

bool Receiver::may_start(const Group& group, const wire::Multicast& message) const {
  return message.chain.continues && !suspicions_.contains(message.group) && !has_open_count(group);
}

bool Receiver::withholds(Group& group, const wire::Multicast& message) {
  if (!message.chain || !applies_to(group)) return false;
  const Inbox::Stream* stream = inbox_of(group).find(stream_of(message));
  if (stream == nullptr) return predecessor_of(message) != 0 && !may_start(group, message);
  const Inbox::Verdict verdict = Inbox::judge(*stream, message);
  return verdict == Inbox::Verdict::early || verdict == Inbox::Verdict::lost;
}

void Receiver::offer(Group& group, wire::Multicast&& message) {
  // After a change of the group's mode, its last best-effort messages may have been fetched.
  const bool is_in_stream = message.chain && message.epoch == 0 &&
                            (applies_to(group) || (group.recovery.inbox && !message.stored));
  if (!is_in_stream) return deliver(std::move(message));
  if (message.after_congestion) note_congestion(group);
  if (inbox_of(group).accept_next(message, context_.now())) return deliver(std::move(message));
  offer_out_of_turn(group, std::move(message));
}

void Receiver::offer_out_of_turn(Group& group, wire::Multicast&& message) {
  const Id id = message.group;
  const MonoTime now = context_.now();
  Inbox& inbox = *group.recovery.inbox;
  Delivery held(*this, group, id);
  Inbox::Stream* stream = inbox.find(stream_of(message));
  if (stream == nullptr) {
    stream = inbox.enter(stream_of(message), now, held);
    // With so many streams, the root's ledger is incomplete too, so any failure causes a warning.
    if (stream == nullptr) return deliver(std::move(message));
    if (may_start(group, message)) inbox.pass_over(*stream, predecessor_of(message), now, held);
  }

  switch (Inbox::judge(*stream, message)) {
    case Inbox::Verdict::next:
      Inbox::accept(*stream, message);
      deliver(std::move(message));
      return inbox.release(*stream, now, held);
    case Inbox::Verdict::early:
      inbox.hold(*stream, std::move(message), now);
      // When the node's budget for held batches is used up, the stream that has just grown pays.
      if (is_congested(inbox) || context_.table.inbox_bytes > context_.core.config.held_bytes_max)
        return inbox.give_up(*stream, now, held);
      if (inbox.held_bytes() >= catching_up_bytes &&
          now < stream->hole->progress_at + context_.heartbeat() / fetch_delay_share)
        set_catching_up(group, id, true);
      return review_by(id, now + context_.heartbeat() / fetch_delay_share);
    case Inbox::Verdict::late:
      // The batch is older than the join, but its receipt is going to count this member.
      if (message.tracking.within_ms != 0) return deliver(std::move(message));
      tell_resumers(message);
      return drop(message);
    case Inbox::Verdict::repeat:
    case Inbox::Verdict::lost: return drop(message);
  }
}

void Receiver::deliver(wire::Multicast&& message) {
  context_.core.counters.multicasts_delivered += message.count;
  context_.core.upcalls.multicast(std::move(message));
}

// A subscriber that resumes here may be owed a batch that is older than this member's join. Its own
// survey has missed the batch if the root was still holding it.
void Receiver::tell_resumers(const wire::Multicast& late) {
  const SurveyReply news{0, {.marks = {{stream_of(late), late.chain.index}}}};
  context_.core.upcalls.call(
      [&events = context_.core.events, id = late.group, news] { events.surveyed(id, news); });
}

void Receiver::drop(const wire::Multicast& message) {
  context_.core.counters.duplicates_dropped += message.count;
  if (message.asking.asker)
    context_.core.upcalls.call([this, message] { context_.host.decline(message); });
}

// --- Holes ---

void Receiver::expect(Group& group, const Id& id, const Mark& mark, MonoTime owed_from) {
  if (mark.index == 0 || !applies_to(group)) return;
  const MonoTime now = context_.now();
  Inbox& inbox = inbox_of(group);
  Delivery held(*this, group, id);
  Inbox::Stream* stream = inbox.enter(mark.stream, now, held);
  if (stream == nullptr) return;
  if (!stream->started && time_of(mark.age_ms, now) < owed_from)
    return inbox.pass_over(*stream, mark.index, now, held);
  if (planted_bug == PlantedBug::tail_not_fetched) return;
  inbox.expect(*stream, mark.index, now);
  if (stream->hole) review_by(id, now);
}

bool Receiver::may_still_arrive(const Group& group, const Id& id) const {
  return (group.in_tree() && group.untold_parent() && has_open_count(group)) ||
         (group.has_plans && context_.table.plans->is_draining(id));
}

bool Receiver::is_fetching() const {
  return context_.now() < fetched_at_ + fetching_heartbeats * context_.heartbeat();
}

bool Receiver::is_delayed(const Group& group, const Id& id, const Inbox::Stream& stream) const {
  if (!group.in_tree() ||
      context_.now() >= stream.hole->progress_at + delayed_heartbeats_max * context_.heartbeat())
    return false;
  // A publisher that still has a direct path has not failed.
  const auto is_publisher = [&](const wire::PathRef& path) {
    return context_.table.peers().id(path.publisher) == stream.id.publisher;
  };
  return is_fetching() || std::ranges::any_of(group.paths(), is_publisher) ||
         (group.has_plans && context_.table.plans->is_stalled(id));
}

void Receiver::on_page(Group& group, const Id& id, const Page& page, MonoTime made_at) {
  Inbox::Stream* stream =
      group.recovery.inbox && applies_to(group) ? group.recovery.inbox->find(page.stream) : nullptr;
  if (stream == nullptr || !stream->hole) return;
  const MonoTime now = context_.now();
  // A loss report is final, so it waits while the messages may still come another way.
  if (page.dropped > stream->index && stream->started && may_still_arrive(group, id)) return;
  if (!page.batches.empty()) fetched_at_ = now;
  Delivery fetched(*this, group, id);
  group.recovery.inbox->fill(*stream, page, made_at, group.recovery.joined_at, now, fetched);
  // The next page is due as soon as the subscribers have taken this one.
  if (stream->hole && stream->hole->asked_at == never)
    stream->hole->progress_at = now - context_.heartbeat() / fetch_delay_share;
  review_by(id, now);
}

void Receiver::set_catching_up(Group& group, const Id& id, bool catching_up) {
  if (group.recovery.catching_up == catching_up) return;
  group.recovery.catching_up = catching_up;
  context_.core.upcalls.call([this, id] { context_.host.room_changed(id); });
}

void Receiver::review_holes(Group& group, const Id& id) {
  Inbox& inbox = *group.recovery.inbox;
  const MonoTime now = context_.now();
  const Duration delay = context_.heartbeat() / fetch_delay_share;
  const Duration retry = context_.retry_time(reviews_.size());
  // A former root's relays may still be sending what is missing.
  const bool is_draining = group.has_plans && context_.table.plans->is_draining(id);
  const bool waits = group.local.is_full || is_draining || is_congested(inbox);
  bool is_shrinking = false;
  Delivery held(*this, group, id);
  for (Inbox::Stream& stream : inbox.streams()) {
    if (!stream.hole) continue;
    Inbox::Hole& hole = *stream.hole;
    // This keeps the fetch a little ahead, and the timeout from running, for as long as it waits.
    if (waits && hole.asked_at == never) hole.progress_at = now - delay * 3 / 4;
    if (now >= hole.progress_at + context_.core.config.outage_max() &&
        !is_delayed(group, id, stream)) {
      inbox.give_up(stream, now, held);
      continue;
    }
    if (now < hole.progress_at + catching_up_heartbeats * context_.heartbeat()) is_shrinking = true;
    const bool is_repeat = hole.asked_at != never;
    const MonoTime due = is_repeat ? hole.asked_at + retry : hole.progress_at + delay;
    review_by(id, now >= due ? now + retry : due);
    if (now < due) continue;
    hole.asked_at = now;
    const Fetch fetch{id, stream.id, stream.index, stream.missing_until(), is_repeat};
    context_.send(context_.core.self, {id, encode(fetch)});
  }
  set_catching_up(group, id, is_shrinking && inbox.held_bytes() >= catching_up_bytes);
}

// --- Suspicions ---

void Receiver::note_attached(Group& group) {
  const MonoTime now = context_.now();
  const MonoTime detached_at = std::exchange(group.recovery.detached_at, never);
  if (detached_at == never) return;
  group.recovery.rejoined_at = now;
  if (now > detached_at + context_.core.config.retention) group.recovery.absent_until = now;
}

void Receiver::stalled() {
  stalled_at_ = context_.now();
  if (context_.core.clock.stale_by() > context_.core.config.retention) long_stall_at_ = stalled_at_;
}

bool Receiver::suspect(Group& group, const Id& id, PeerRef witness) {
  if (!applies_to(group)) return false;
  const MonoTime now = context_.now();
  Suspicion& suspicion = suspicions_.try_emplace(id, Suspicion{now}).first->second;
  // A survey that has left already may have read the ledger before the missing message was in it.
  suspicion.survey = surveys_ + 1;
  suspicion.is_early = false;
  suspicion.survey_at =
      std::min(suspicion.survey_at, now + context_.heartbeat() / survey_delay_share);
  if (witness && !add_witness(suspicion.witnesses, witness))
    warn(group, id, LossCause::peer_failure);
  review_by(id, suspicion.survey_at);
  return true;
}

void Receiver::suspect_early(Group& group, const Id& id) {
  const Suspicion* known = find_mapped(suspicions_, id);
  const bool is_early = known == nullptr || known->is_early;
  const bool is_suspected = suspect(group, id);
  if (is_suspected) suspicions_.at(id).is_early = is_early;
}

Receiver::Suspicion* Receiver::suspicion_of(const Group& group, const Id& id) {
  Suspicion* suspicion = find_mapped(suspicions_, id);
  if (suspicion == nullptr || !suspicion->is_early || has_open_count(group)) return suspicion;
  suspicions_.erase(id);
  return nullptr;
}

bool Receiver::is_behind(const Group& group, const Id& id) const {
  return has_open_count(group) || (group.recovery.inbox && group.recovery.inbox->has_holes()) ||
         (!suspicions_.empty() && suspicions_.contains(id));
}

void Receiver::warn(Group& group, const Id& id, LossCause cause) {
  inbox_of(group).warned_at = context_.now();
  context_.host.report_loss(group, id, 0, cause);
}

void Receiver::on_publishers(Group& group, const Id& id, const SurveyReply& reply) {
  if (!applies_to(group)) return;
  for (const Mark& mark : reply.publishers.marks) expect(group, id, mark, group.recovery.joined_at);
  if (reply.number != 0 && suspicion_of(group, id) != nullptr) judge(group, id, reply);
}

// Decides whether the ledger lists every stream of which messages can be missing.
void Receiver::judge(Group& group, const Id& id, const SurveyReply& reply) {
  const Suspicion& suspicion = suspicions_.at(id);
  const Publishers& ledger = reply.publishers;
  const Config& config = context_.core.config;
  const MonoTime now = context_.now();
  // Ages leave out the time in transit, so the gap of the last warning seems a little later.
  const MonoTime warned_at =
      (group.recovery.inbox ? group.recovery.inbox->warned_at : MonoTime::min()) +
      context_.heartbeat() / survey_delay_share;
  const MonoTime needed_from =
      std::max({group.recovery.joined_at, warned_at, suspicion.began_at - config.retention});
  const bool has_gap = ledger.gap_age_ms && time_of(*ledger.gap_age_ms, now) > needed_from;
  if (has_gap) warn(group, id, LossCause::root_change);
  if (!ledger.is_final || reply.number < suspicion.survey) return;

  // A root that began without the group's state may be beyond a partition, so the member goes on
  // asking for the length of an outage. Ages leave out the time in transit.
  const bool reaches_back = time_of(ledger.listed_ms, now) <= needed_from + context_.heartbeat();
  if (!has_gap && !reaches_back) {
    if (now < suspicion.began_at + config.outage_max()) return;
    warn(group, id, LossCause::root_change);
  }
  suspicions_.erase(id);
}

void Receiver::review_suspicion(Group& group, const Id& id, Suspicion& suspicion) {
  const MonoTime now = context_.now();
  // A later answer might come from a ledger that has forgotten the missing messages.
  if (now >= suspicion.began_at + context_.core.config.retention) {
    warn(group, id, LossCause::peer_failure);
    suspicion.began_at = now;
  }
  if (now >= suspicion.survey_at) {
    suspicion.survey_at = now + context_.retry_time(suspicions_.size());
    ++surveys_;
    context_.send(context_.core.self,
                  {.group = id, .body = encode(Survey{surveys_}), .peers = suspicion.witnesses});
  }
  review_by(id, suspicion.survey_at);
}

void Receiver::close(Group& group, const Id& id) {
  const bool is_suspected = suspicion_of(group, id) != nullptr;
  suspicions_.erase(id);
  if (group.is_member() && group.recovery.inbox && group.recovery.inbox->has_holes()) {
    Delivery held(*this, group, id);
    for (Inbox::Stream& stream : group.recovery.inbox->streams())
      group.recovery.inbox->give_up(stream, context_.now(), held);
  }
  if (is_suspected) context_.host.report_loss(group, id, 0, LossCause::peer_failure);
  if (!group.is_member()) group.recovery.inbox.reset();
  set_catching_up(group, id, false);
  reviews_.cancel(id);
}

void Receiver::close_all() {
  for (const Id& id : reviews_.take_due(never, SIZE_MAX))
    if (Group* group = context_.table.find(id)) close(*group, id);
  suspicions_.clear();
}

// --- Time ---

void Receiver::review_by(const Id& id, MonoTime time) {
  if (time < reviews_.deadline_of(id)) context_.core.start_timer(reviews_, id, time);
}

void Receiver::tick() {
  for (const Id& id : reviews_.take_due(context_.now())) {
    Group* group = context_.table.find(id);
    if (group == nullptr) {
      suspicions_.erase(id);
    } else if (!applies_to(*group)) {
      close(*group, id);
    } else {
      if (group->recovery.inbox) review_holes(*group, id);
      if (Suspicion* suspicion = suspicion_of(*group, id)) review_suspicion(*group, id, *suspicion);
    }
  }
}

}  // namespace canopy::scribe::recovery
