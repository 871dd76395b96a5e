#include "overlay/scribe/recovery/receiver.hpp"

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
constexpr int former_root_heartbeats = 4;

// Whether the root's numbers show something missing that has not yet been counted as a loss.
bool has_open_numbers(const Group& group) {
  if (group.order) return group.order->stream.hole().has_value();
  return group.losses && !group.losses->is_settled();
}

// Whether a failed root had numbered the message before the join, so that a subscriber that has
// resumed has had it or been told. A receipt counts this member, so it must get a tracked message.
bool repeats_after_resume(const Group& group, const Inbox::Stream& stream,
                          const wire::Multicast& message) {
  const std::uint64_t resumed_at = group.recovery.inbox->resumed_at;
  return resumed_at != 0 && message.chain.index <= stream.numbered_before_join &&
         message.tracking.within_ms == 0 && !same_reign(message.sequence, resumed_at) &&
         group.losses && !same_reign(group.losses->state().previous, resumed_at);
}

}  // namespace

// Gives the member what its Inbox releases. The messages take the group's present position, because
// their own would move a subscriber's position backwards. Only the last of them may mark that
// position as exact (`accounted_bit`), so each is kept until the next event or the destructor.
class Receiver::Delivery final : public Inbox::Output {
 public:
  Delivery(Receiver& receiver, const Group& group, const Id& id)
      : receiver_(receiver), group_(group), id_(id) {}
  Delivery(const Delivery&) = delete;
  Delivery& operator=(const Delivery&) = delete;
  ~Delivery() { flush(!has_open_numbers(group_)); }

  void deliver(wire::Multicast&& message, bool was_held) override {
    flush(false);
    // The member has had this message, or a report in its place, while the group was ordered.
    if (!was_held && group_.former_order &&
        group_.former_order->latest.latest_of(message.id) >= message.id.sequence)
      return;
    if (!was_held) receiver_.context_.core.counters.messages_recovered += message.count;
    latest_ = std::make_unique<wire::Multicast>(std::move(message));
  }
  // A position shows that a create has made the group ordered, which this member has yet to learn.
  // It then gets the batch in its order, and would have it twice.
  bool takes(const KeptBatch& batch) const override {
    const bool is_ordered = batch.position && (batch.flags & KeptBatch::stored) == 0;
    return !is_ordered || group_.order || group_.former_order;
  }
  void lose(std::uint64_t count) override {
    flush(false);
    // If the group has just got an order or a log, some of the messages may still come from there.
    const std::uint64_t certain = group_.recovers() ? count : 0;
    receiver_.context_.host.report_loss(group_, id_, certain, LossCause::peer_failure);
  }

  void flush(bool is_exact) {
    if (!latest_) return;
    const auto message = std::move(latest_);
    message->group = id_;
    message->chain.delayed = true;
    message->epoch = 0;
    message->sequence = group_.losses && !group_.order ? group_.losses->state().latest : 0;
    if (!is_exact) message->sequence &= ~accounted_bit;
    const Context& context = receiver_.context_;
    if (message->tracking.within_ms != 0)
      context.core.upcalls.call([&context, id = message->id] { context.host.acknowledge(id); });
    receiver_.deliver(std::move(*message));
  }

 private:
  Receiver& receiver_;
  const Group& group_;
  const Id& id_;
  std::unique_ptr<wire::Multicast> latest_;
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

Receiver::Incident& Receiver::incident_of(const Id& id) {
  return incidents_.try_emplace(id, Incident{context_.now()}).first->second;
}

void Receiver::begin_membership(Group& group, const Id& id) {
  group.recovery.joined_at = context_.now();
  end_incident(group, id);
  if (!group.is_member()) group.recovery.inbox.reset();
  if (!group.recovery.inbox) return;
  // Messages may have come before the join was complete. Those missing since then may be older than
  // the join too, so their ages decide again.
  for (Inbox::Stream& stream : group.recovery.inbox->streams()) stream.started = false;
  if (!group.recovery.inbox->has_holes()) return;
  incident_of(id);
  review_by(id, context_.now());
}

void Receiver::end_incident(Group& group, const Id& id) {
  if (group.recovery.inbox) group.recovery.inbox->accounted = 0;
  group.recovery.has_doubt = false;
  set_catching_up(group, id, false);
  incidents_.erase(id);
  reviews_.cancel(id);
}

bool Receiver::backdate(Group& group, const Id& id, MonoTime since) {
  if (group.recovery.inbox && !group.recovery.inbox->streams().empty()) return false;
  // The doubt's survey finds the streams, and the earlier join time makes their messages owed.
  const bool is_doubted = doubt(group, id, 0, LossCause::not_subscribed);
  if (!is_doubted) return false;
  group.recovery.joined_at = std::min(group.recovery.joined_at, since);
  return true;
}

void Receiver::note_resume(Group& group) {
  if (!applies_to(group) || !group.losses) return;
  Inbox& inbox = inbox_of(group);
  if (inbox.resumed_at == 0) inbox.resumed_at = group.losses->state().latest;
}

// The root is asked now, because during a failure a page can be long in transit. Its messages then
// seem younger than the join, and the subscriber would get them a second time.
void Receiver::survey_start(Group& group, const Id& id) {
  if (!applies_to(group) || incidents_.contains(id)) return;
  ++surveys_;
  inbox_of(group).start_survey = surveys_;
  context_.send(context_.core.self, {.group = id, .body = encode(Survey{surveys_})});
}

void Receiver::on_start(Group& group, const Id& id, const Publishers& publishers) {
  if (!publishers.is_final) return;
  for (const Mark& mark : publishers.marks) {
    // During a loan, the root does not see the messages, so only a numbered mark is used.
    if ((mark.is_numbered || !group.loan()) &&
        time_of(mark.age_ms, context_.now()) < group.recovery.joined_at)
      start_stream(group, id, mark);
  }
}

void Receiver::on_loan_start(Group& group, const wire::Multicast& last) {
  if (!applies_to(group) || !group.recovery.inbox || group.recovery.inbox->resumed_at == 0 ||
      !last.chain || group.recovery.has_doubt || has_open_numbers(group))
    return;
  start_stream(group, last.group,
               {.stream = stream_of(last), .index = last.chain.index, .is_numbered = true});
}

void Receiver::start_stream(Group& group, const Id& id, const Mark& mark) {
  if (is_loose(*group.recovery.inbox) || group.recovery.inbox->find(mark.stream) != nullptr) return;
  Delivery held(*this, group, id);
  Inbox::Stream* stream = group.recovery.inbox->enter(mark.stream, context_.now(), held);
  if (stream == nullptr) return;
  // The stream does not count as started, because the mark may lag behind the join.
  stream->index = mark.index;
  stream->start = mark.index;
  if (mark.is_numbered) stream->numbered_before_join = mark.index;
}

// --- Messages ---

bool Receiver::is_loose(const Inbox& inbox) const {
  return context_.now() < inbox.loose_at + 2 * context_.core.config.retention;
}

bool Receiver::follows_outage(const Id& id) const {
  const Incident* incident = find_mapped(incidents_, id);
  MonoTime outage_at = stalled_at_;
  if (incident != nullptr && incident->has_rejoined())
    outage_at = std::max(outage_at, incident->began_at);
  return context_.now() < outage_at + context_.core.config.outage_max();
}

bool Receiver::may_start(const Group& group, const wire::Multicast& message) const {
  return is_loose(*group.recovery.inbox) ||
         (message.chain.continues && !group.recovery.has_doubt && !has_open_numbers(group));
}

bool Receiver::reclaim(Group& group, const wire::Multicast& message) {
  if (!group.recovery.has_doubt || !group.recovery.inbox || !message.chain) return false;
  const Inbox::Stream* stream = group.recovery.inbox->find(stream_of(message));
  if (stream == nullptr || stream->loose || message.chain.index <= stream->index) return false;
  // The doubt has counted the message already, and end_doubt() subtracts this.
  group.recovery.inbox->accounted += message.count;
  return true;
}

bool Receiver::withholds(Group& group, const wire::Multicast& message) {
  if (!message.chain || !applies_to(group)) return false;
  const Inbox::Stream* stream = inbox_of(group).find(stream_of(message));
  if (stream == nullptr) return predecessor_of(message) != 0 && !may_start(group, message);
  const Inbox::Verdict verdict = Inbox::judge(*stream, message);
  return verdict == Inbox::Verdict::early || verdict == Inbox::Verdict::lost;
}

void Receiver::offer(Group& group, wire::Multicast&& message) {
  const bool applies = applies_to(group);
  if (message.stored && !(applies && message.chain)) return deliver(std::move(message));
  // While a group changes its mode, best-effort messages must still be noted.
  if (!applies && (!message.chain || message.epoch != 0)) return deliver(std::move(message));
  Inbox& inbox = inbox_of(group);
  // Messages that a congested link has dropped are not fetched, because that would add to the
  // congestion.
  if (!applies || (message.after_congestion && !follows_outage(message.group)))
    loosen(group, message.group);
  if (!message.chain) return offer_unchained(group, std::move(message));
  const MonoTime now = context_.now();
  if (now > inbox.calm_at + context_.heartbeat() && !group.recovery.has_doubt &&
      !has_open_numbers(group))
    inbox.calm_at = now;
  if (inbox.accept_next(message, now)) return deliver(std::move(message));
  offer_chained(group, std::move(message));
}

void Receiver::offer_chained(Group& group, wire::Multicast&& message) {
  const Id id = message.group;
  const MonoTime now = context_.now();
  Inbox& inbox = *group.recovery.inbox;
  Inbox::Stream* stream = inbox.find(stream_of(message));
  if (stream == nullptr) {
    Delivery earlier(*this, group, id);
    stream = inbox.enter(stream_of(message), now, earlier);
    if (stream == nullptr) return offer_unchained(group, std::move(message));
    stream->loose = is_loose(inbox);
    if (!stream->loose && may_start(group, message)) {
      Inbox::start_after(*stream, predecessor_of(message));
      stream->numbered_before_join = stream->start;
    }
  }
  // The message itself goes out first, and `later` takes the held batches that follow it.
  Delivery later(*this, group, id);
  switch (Inbox::judge(*stream, message)) {
    case Inbox::Verdict::next:
      if (stream->loose && predecessor_of(message) > stream->index) inbox.gap_at = now;
      inbox.accept(*stream, message);
      deliver(std::move(message));
      return inbox.release(*stream, now, later);
    case Inbox::Verdict::early:
      inbox.hold(*stream, std::move(message), now);
      incident_of(id);
      // When the node's budget for held batches is used up, the stream that has just grown pays.
      if (context_.table.inbox_bytes > context_.core.config.held_bytes_max)
        inbox.give_up(*stream, now, later);
      if (stream->hole && inbox.held_bytes() >= catching_up_bytes &&
          now < stream->hole->progress_at + context_.heartbeat() / fetch_delay_share)
        set_catching_up(group, id, true);
      return review_by(id, now + context_.heartbeat() / fetch_delay_share);
    case Inbox::Verdict::late:
      if (repeats_after_resume(group, *stream, message)) return drop(inbox, message);
      // The batch has waited on a slow link, and later messages have come another way.
      if (group.local.drops && is_loose(inbox))
        return context_.host.report_loss(group, id, message.count, LossCause::congestion);
      return deliver(std::move(message));
    case Inbox::Verdict::repeat:
    case Inbox::Verdict::lost: return drop(inbox, message);
  }
}

// The message may stand anywhere in its publisher's stream, so that stream can no longer show
// holes.
void Receiver::offer_unchained(Group& group, wire::Multicast&& message) {
  Inbox& inbox = *group.recovery.inbox;
  inbox.loose_at = context_.now();
  inbox.gap_at = inbox.loose_at;
  for (Inbox::Stream& stream : inbox.streams()) {
    if (!same_publisher(stream.id, message.id)) continue;
    if (stream.was_fetched(message.id)) return drop(inbox, message);
    Delivery held(*this, group, message.group);
    inbox.loosen(stream, context_.now(), held);
  }
  deliver(std::move(message));
}

void Receiver::deliver(wire::Multicast&& message) {
  context_.core.counters.multicasts_delivered += message.count;
  context_.core.upcalls.multicast(std::move(message));
}

void Receiver::drop(Inbox& inbox, const wire::Multicast& message) {
  // The message was fetched or reported. The root's numbers no longer miss it, now that it has
  // come.
  inbox.unaccount(message.count);
  context_.core.counters.duplicates_dropped += message.count;
  if (message.asking.asker)
    context_.core.upcalls.call([this, message] { context_.host.decline(message); });
}

void Receiver::loosen(Group& group, const Id& id) {
  Inbox& inbox = inbox_of(group);
  inbox.loose_at = context_.now();
  inbox.gap_at = inbox.loose_at;
  Delivery held(*this, group, id);
  for (Inbox::Stream& stream : inbox.streams()) inbox.loosen(stream, context_.now(), held);
}

// --- Fetching ---

void Receiver::ask(const Id& id, Inbox::Stream& stream) {
  const bool repeated = stream.hole->asked_at != never;
  stream.hole->asked_at = context_.now();
  const Fetch fetch{id, stream.id, stream.index, stream.missing_until(), repeated};
  context_.send(context_.core.self, {id, encode(fetch)});
}

bool Receiver::may_still_arrive(const Group& group, const Id& id) const {
  return (group.in_tree() && group.untold_parent() && has_open_numbers(group)) ||
         (group.has_plans && context_.table.plans->is_draining(id));
}

bool Receiver::is_fetching() const {
  return context_.now() < fetched_at_ + fetching_heartbeats * context_.heartbeat();
}

bool Receiver::is_delayed(const Group& group, const Id& id, const Inbox::Stream& stream) const {
  if (!stream.hole || !group.in_tree() ||
      context_.now() >= stream.hole->progress_at + delayed_heartbeats_max * context_.heartbeat())
    return false;
  return is_fetching() ||
         (group.loan() && context_.table.peers().id(group.loan().holder) == stream.id.publisher) ||
         (group.has_plans && context_.table.plans->is_stalled(id));
}

void Receiver::on_page(Group& group, const Id& id, const Page& page, MonoTime made_at) {
  Inbox::Stream* stream =
      group.recovery.inbox && applies_to(group) ? group.recovery.inbox->find(page.stream) : nullptr;
  if (stream == nullptr || !stream->hole) return;
  const MonoTime now = context_.now();
  // A loss report is final, so it waits while the messages may still come another way.
  if (page.dropped > stream->index && stream->started && may_still_arrive(group, id)) return;
  incident_of(id).fetched_at = now;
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
  const Duration retry = context_.retry_time(incidents_.size());
  // A former root's relays may still be sending what is missing.
  const bool is_draining = group.has_plans && context_.table.plans->is_draining(id);
  const bool waits = group.local.is_full || is_draining;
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
    const MonoTime due = hole.asked_at == never ? hole.progress_at + delay : hole.asked_at + retry;
    if (now >= due) ask(id, stream);
    review_by(id, now >= due ? now + retry : due);
  }
  set_catching_up(group, id, is_shrinking && inbox.held_bytes() >= catching_up_bytes);
}

// --- Doubts ---

void Receiver::note_root(Group& group, const Id& id) {
  const PeerRef root = group.root_path().empty() ? context_.core.self : group.root_path().front();
  const PeerRef former = std::exchange(group.recovery.known_root, root);
  if (!former || !applies_to(group)) return;
  const MonoTime now = context_.now();
  Incident& incident = incident_of(id);
  incident.lasts_until = now + former_root_heartbeats * context_.heartbeat();
  if (former != root) {
    // The former root may have acknowledged messages that the new one has never seen.
    const bool has_room = add_witness(incident.former_roots, former);
    if (!has_room) inbox_of(group).gap_at = now;
  }
  start_survey(id, now + context_.heartbeat() / survey_delay_share);
}

void Receiver::suspect(Group& group, const Id& id) {
  if (applies_to(group))
    start_survey(id, context_.now() + context_.heartbeat() / survey_delay_share);
}

bool Receiver::doubt(Group& group, const Id& id, std::uint64_t count, LossCause cause) {
  if (!applies_to(group)) return false;
  // Congestion is reported at once, unless the count may include messages that have been or will be
  // fetched or reported.
  if (cause == LossCause::congestion && !follows_outage(id) && inbox_of(group).accounted == 0 &&
      !group.recovery.inbox->has_holes())
    return false;
  Incident& incident = incident_of(id);
  if (!group.recovery.has_doubt) {
    group.recovery.has_doubt = true;
    incident.doubt.begin(context_.now());
  }
  incident.doubt.add(count, cause);
  start_survey(id, context_.now());
  context_.core.upcalls.call(
      [&events = context_.core.events, id, count, cause] { events.doubted(id, count, cause); });
  return true;
}

void Receiver::start_survey(const Id& id, MonoTime time) {
  Incident& incident = incident_of(id);
  // A survey that has left already may have read the ledger before the missing message was in it.
  incident.survey = surveys_ + 1;
  incident.survey_at = std::min(incident.survey_at, time);
  review_by(id, time);
}

void Receiver::on_publishers(Group& group, const Id& id, const SurveyReply& reply) {
  if (!applies_to(group)) return;
  if (reply.number != 0 && group.recovery.inbox &&
      reply.number == group.recovery.inbox->start_survey)
    return on_start(group, id, reply.publishers);
  const MonoTime now = context_.now();
  const auto& [marks, gap_age_ms, is_final, known_ms] = reply.publishers;
  if (gap_age_ms)
    inbox_of(group).gap_at = std::max(inbox_of(group).gap_at, time_of(*gap_age_ms, now));
  Delivery held(*this, group, id);
  for (const Mark& mark : marks) {
    Inbox& inbox = inbox_of(group);
    // A link that has just dropped messages may be doing so again. A mark that is not followed up
    // counts as a gap.
    if (now < inbox.loose_at + context_.core.config.flow.recovery_time ||
        (inbox.find(mark.stream) == nullptr && is_loose(inbox))) {
      inbox.gap_at = now;
      continue;
    }
    Inbox::Stream* stream = inbox.enter(mark.stream, now, held);
    if (stream == nullptr || (stream->loose && stream->index < mark.index)) {
      inbox.gap_at = now;
    } else if (!stream->started && time_of(mark.age_ms, now) < group.recovery.joined_at) {
      // Everything up to the mark is older than the join, and so is not owed.
      if (stream->hole) continue;
      stream->index = std::max(stream->index, mark.index);
      stream->start = stream->index;
    } else if (planted_bug != PlantedBug::tail_not_fetched) {
      // No later batch reveals the loss of a stream's last messages. This opens their hole.
      inbox.expect(*stream, mark.index, now);
    }
  }
  Incident& incident = incident_of(id);
  if (is_final && reply.number >= incident.survey) incident.survey_at = never;
  review_by(id, now);
}

void Receiver::review_doubt(Group& group, const Id& id, Incident& incident) {
  const MonoTime now = context_.now();
  Doubt::Evidence evidence{.owed_from = group.recovery.joined_at,
                           .gap_at = long_stall_at_,
                           .is_surveyed = incident.survey_at == never,
                           .is_delayed = is_fetching()};
  if (Inbox* inbox = group.recovery.inbox.get()) {
    evidence.owed_from = std::max(evidence.owed_from, inbox->warned_at);
    evidence.gap_at = std::max(evidence.gap_at, inbox->gap_at);
    evidence.calm_at = inbox->calm_at;
    evidence.has_holes = inbox->has_holes();
    const auto waits = [&](const Inbox::Stream& stream) { return is_delayed(group, id, stream); };
    evidence.is_delayed = evidence.is_delayed || std::ranges::any_of(inbox->streams(), waits);
  }
  const Doubt::Finding finding = incident.doubt.review(context_.core.config, evidence, now);
  if (finding.warning) {
    inbox_of(group).warned_at = now;
    context_.host.report_loss(group, id, 0, *finding.warning);
  }
  if (finding.verdict != Doubt::Verdict::open)
    end_doubt(group, id, incident, finding.verdict == Doubt::Verdict::explained);
}

void Receiver::end_doubt(Group& group, const Id& id, Incident& incident, bool is_explained) {
  const Doubt::Losses losses = incident.doubt.take_losses();
  group.recovery.has_doubt = false;
  std::uint64_t accounted = 0;
  if (Inbox* inbox = group.recovery.inbox.get()) {
    // Each fetched or reported message may offset only one missing number. A loss of unknown size
    // uses them all up, or they would hide the numbers of a later doubt.
    accounted = inbox->accounted;
    inbox->unaccount(losses.missing);
    if (losses.unknown && is_explained) inbox->accounted = 0;
  }
  if (is_explained) return;
  if (losses.missing > accounted)
    context_.host.report_loss(group, id, losses.missing - accounted, losses.missing_cause);
  if (losses.unknown) context_.host.report_loss(group, id, 0, *losses.unknown);
}

void Receiver::close(Group& group, const Id& id) {
  Incident* incident = find_mapped(incidents_, id);
  if (incident == nullptr) return;
  if (group.is_member() && group.recovery.inbox) {
    Delivery held(*this, group, id);
    for (Inbox::Stream& stream : group.recovery.inbox->streams())
      group.recovery.inbox->give_up(stream, context_.now(), held);
    // The position is not exact: a subscriber that resumes from it must be told what was given up.
    held.flush(false);
  }
  end_doubt(group, id, *incident, false);
  if (!group.is_member()) group.recovery.inbox.reset();
  end_incident(group, id);
}

void Receiver::close_all() {
  for (const Id& id : reviews_.take_due(never, SIZE_MAX))
    if (Group* group = context_.table.find(id)) close(*group, id);
  incidents_.clear();
}

// Roots may have forgotten who published during a long pause.
void Receiver::stalled() {
  stalled_at_ = context_.now();
  if (context_.core.clock.stale_by() > context_.core.config.retention) long_stall_at_ = stalled_at_;
}

// --- Time ---

void Receiver::review_by(const Id& id, MonoTime time) {
  if (time < reviews_.deadline_of(id)) context_.core.start_timer(reviews_, id, time);
}

void Receiver::review(const Id& id) {
  Group* group = context_.table.find(id);
  if (group == nullptr) {
    incidents_.erase(id);
    return;
  }
  if (!applies_to(*group)) return close(*group, id);
  const MonoTime now = context_.now();
  Incident& incident = incident_of(id);
  if (group->recovery.inbox) review_holes(*group, id);
  if (group->recovery.has_doubt) review_doubt(*group, id, incident);
  const bool is_open = group->recovery.has_doubt || has_open_numbers(*group);
  if (!is_open) incident.survey_at = never;
  if (now >= incident.survey_at) {
    incident.survey_at = now + context_.retry_time(incidents_.size());
    ++surveys_;
    context_.send(context_.core.self,
                  {.group = id, .body = encode(Survey{surveys_}), .peers = incident.former_roots});
  }
  // The root's numbers may show a loss only after its hole has been filled. The end of the incident
  // would forget Inbox::accounted, and the fetched messages could then be reported as lost.
  const bool awaits_numbers = group->recovery.inbox && group->recovery.inbox->accounted != 0 &&
                              now < incident.fetched_at + context_.core.config.outage_max() / 2;
  if (is_open || awaits_numbers || now < incident.lasts_until ||
      (group->recovery.inbox && group->recovery.inbox->has_holes())) {
    return review_by(id, std::min(incident.survey_at,
                                  std::max(incident.lasts_until, now + context_.heartbeat())));
  }
  end_incident(*group, id);
}

void Receiver::tick() {
  for (const Id& id : reviews_.take_due(context_.now())) review(id);
}

}  // namespace canopy::scribe::recovery
