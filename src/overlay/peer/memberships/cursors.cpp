#include "overlay/peer/memberships/cursors.hpp"

#include "base/find.hpp"

namespace canopy::node {

using scribe::recovery::Resumption;
using Arrival = delivery::Parts::Arrival;
using Report = Resuming::Report;

namespace {

constexpr Duration resumer_review_interval = std::chrono::milliseconds(50);
// One subscriber gets so many runs at a time. Then the others and the node's other work have a
// turn.
constexpr int replayed_runs_max = 128;

}  // namespace

// --- Marks ---

wire::CursorMark Cursors::mark_now(bool is_current) const {
  return {.time = host_.wall_now(), .is_current = is_current && !is_cut_off_};
}

wire::CursorMark Cursors::mark_of(const wire::Multicast& multicast) const {
  wire::CursorMark mark = mark_now(!scribe_.has_unreported_loss(multicast.group));
  if (!multicast.chain) return mark;
  mark.stream = scribe::recovery::hash_of(scribe::recovery::stream_of(multicast));
  mark.index = multicast.chain.index;
  return mark;
}

// Moves the cursors of idle subscribers forward in time. A root lists only recent publishers, so
// the cursor of a quiet subscriber must show that it has lately lacked nothing. The timer runs for
// as long as some subscriber keeps a cursor.
void Cursors::send_idle_marks() {
  is_cut_off_ = host_.ring_standing().rights_may_be_stale();
  sends_idle_marks_ = false;
  for (auto& [id, group] : groups_) {
    group.for_each_follower([&, &tree = id](const Follower& follower) {
      if (!follower.takes_marks || !scribe_.recovers(tree)) return;
      sends_idle_marks_ = true;
      const bool is_idle = follower.subscription().queued_events() == 0 &&
                           !follower.is_catching_up() && !follower.awaits_last();
      if (is_idle && !is_cut_off_ && !scribe_.has_unreported_loss(tree))
        follower.subscription().skip_to({}, follower.own(mark_now(true)));
    });
  }
  if (sends_idle_marks_) host_.after(idle_mark_interval, [this] { send_idle_marks(); });
}

// --- Beginning and ending ---

bool Cursors::begin(const Id& id, Follower& follower, bool can_resume) {
  State& subscription = follower.subscription();
  const JoinOptions& options = subscription.options();
  // An application cannot resume a pattern, so only the daemon's clients keep a cursor for one.
  if (follower.takes_route || (options.pattern && !options.cursor)) return false;
  follower.takes_marks = true;
  if (!sends_idle_marks_) {
    sends_idle_marks_ = true;
    is_cut_off_ = host_.ring_standing().rights_may_be_stale();
    host_.after(idle_mark_interval, [this] { send_idle_marks(); });
  }
  std::optional<wire::Cursor> cursor = wire::Cursor::decode(detail::cursor_in(options));
  const bool resumes = cursor && can_resume;
  // A new subscriber lacks nothing, even if this peer is cut off. One that has only a position is
  // not current before it has read its loss report.
  subscription.first_mark = {.time = host_.wall_now(),
                             .is_current = !resumes && !options.resume_after};
  if (!resumes) subscription.first_mark.stream = wire::CursorMark::begins;
  if (!options.cursor) subscription.keep_cursor();
  if (!resumes) return false;
  const MonoTime now = host_.now();
  const auto on_own_clock = [&](WallTime time) {
    return now - (subscription.first_mark.time - time);
  };
  // Even if the clock has gone back, the subscriber is owed what is published from now on.
  scribe::recovery::Absence absence{
      {}, std::min(now, on_own_clock(cursor->since())), on_own_clock(cursor->current_at())};
  absence.cursor = std::move(*cursor);
  Resumption::Terms terms{std::make_shared<const scribe::recovery::Absence>(std::move(absence)),
                          surveys_ + 1, interest_.names().sealed_at(id)};
  if (scribe_.history(id)) terms.order = Resumption::Order::since_creation;
  follower.resuming =
      std::make_unique<Resuming>(terms.absence, Resumption(scribe_.config(), terms, now));
  follower.resuming->counts_losses = host_.ring_standing().rights_may_be_stale();
  Resumers* resumers = &resumers_.try_emplace(id, replay_bytes_).first->second;
  // Only a survey from now on counts for this subscriber, so the next review sends one.
  resumers->survey_at = MonoTime::min();
  review_by(id, *resumers, now);
  return true;
}

bool Cursors::note_end(const Follower& follower) {
  const bool returns = follower.subscription().returns;
  if (returns && follower.takes_marks) interrupted_at_ = host_.now();
  return returns;
}

// --- Live messages ---

// Whether the group has become ordered or durable, and the subscriber follows its positions now.
bool Cursors::has_own_replay(const Id& id, const Follower& follower) const {
  if (follower.resuming->pattern || follower.resuming->precedes_log || scribe_.recovers(id))
    return false;
  return follower.has_position() || !scribe_.history(id);
}

// Returns whether a resuming subscriber gets this live batch now. Otherwise it has had the batch,
// or must get earlier ones first. In that case the batch is added to the group's replay.
bool Cursors::admits(Follower& follower, const wire::Multicast& multicast) {
  if (follower.resuming->precedes_log && multicast.stored) return follower.reader != nullptr;
  Resumers* resumers = find_mapped(resumers_, multicast.group);
  if (!resumers || !multicast.chain || has_own_replay(multicast.group, follower)) return true;
  const Resumption::Verdict verdict = follower.resuming->progress.judge(multicast);
  if (verdict != Resumption::Verdict::hold) return verdict == Resumption::Verdict::deliver;
  // All resuming subscribers share the replay, so only the first that holds a batch adds it.
  const std::pair batch(multicast.id, multicast.chain.index);
  if (resumers->held != batch) {
    resumers->held = batch;
    resumers->replay.add(multicast, host_.now());
  }
  review_by(multicast.group, *resumers, host_.now());
  return false;
}

void Cursors::pass_to_pattern(std::span<Follower> followers, const delivery::Recipient& recipient,
                              const wire::Multicast& multicast) {
  const wire::Batch named{multicast.body, multicast.count};
  const Arrival arrival = multicast.chain.delayed ? Arrival::recovered : Arrival::live;
  const auto uniform = arrival == Arrival::live
                           ? delivery::unstamp_run(multicast.id, named, recipient)
                           : std::nullopt;
  Run run = uniform ? decoder_.to_run(recipient.creator, *uniform) : Run{};
  std::optional<std::uint64_t> lost;
  if (run.count == 0) {
    const auto received = interest_.receive(multicast.id, named, recipient, arrival);
    if (received.is_unpaced) flow_.stop_pacing(multicast.group);
    run = decoder_.to_run(recipient.creator, multicast.id, received.batch);
    lost = received.lost;
  }
  for (Follower& follower : followers) {
    const bool is_due = !follower.resuming || admits(follower, multicast);
    if (!is_due) continue;
    // A withheld message has no count. It is older than a new subscription's join.
    const bool is_owed = lost != 0 || follower.resuming;
    give_to_pattern(follower, run, is_owed ? lost : std::nullopt,
                    follower.takes_marks ? follower.own(mark_of(multicast)) : wire::CursorMark{});
  }
}

// Queues what is left of a batch for this subscriber. The last event has the mark. If there is
// none, the cursor advances all the same, or the next resume would find the batch missing.
void Cursors::give_to_pattern(Follower& follower, const Run& run, std::optional<std::uint64_t> lost,
                              const wire::CursorMark& mark) {
  State& subscription = follower.subscription();
  if (lost) {
    subscription.push(Lost{follower.takes_route ? 0 : *lost, true, LossCause::not_subscribed}, {},
                      run.count == 0 ? mark : wire::CursorMark{});
    flow_.meter_losses(follower, lost);
  }
  if (run.count != 0) {
    subscription.push(run.message, run.count, mark);
  } else if (!lost && follower.takes_marks && subscription.has_room_for_replay()) {
    subscription.skip_to({}, mark);
  }
}

// Returns the count with which a loss in the tree is reported to this subscriber; 0 means unknown.
// A subscriber that is catching up may still get the messages, or a count of its own. One that has
// caught up without a loss gets the member's counts from now on, so that it is not told twice.
std::uint64_t Cursors::size_of_loss(Follower& follower, std::uint64_t count) {
  if (follower.reader || follower.takes_route) return 0;
  if (!follower.resuming || count == 0) return count;
  if (follower.is_catching_up() || follower.resuming->counts_losses) return 0;
  follower.resuming->progress.leave_holes_to_member();
  return count;
}

void Cursors::pass_over(const Id& id, const scribe::recovery::Mark& end) {
  JoinedGroup* group = find_mapped(groups_, id);
  if (!group) return;
  wire::CursorMark mark = mark_now(false);
  mark.stream = scribe::recovery::hash_of(end.stream);
  mark.index = end.index;
  group->for_each_follower([&](Follower& follower) {
    if (follower.takes_marks && !follower.resuming) follower.subscription().skip_to({}, mark);
  });
}

// --- Catching up ---

void Cursors::surveyed(const Id& id, const scribe::recovery::SurveyReply& reply) {
  JoinedGroup* group = find_mapped(groups_, id);
  Resumers* resumers = find_mapped(resumers_, id);
  if (!group || !resumers) return;
  const MonoTime now = host_.now();
  for (const scribe::recovery::Mark& mark : reply.publishers.marks)
    resumers->replay.note_end(mark.stream, mark.index, scribe::recovery::time_of(mark.age_ms, now));
  const bool is_cut_off = host_.ring_standing().rights_may_be_stale();
  group->for_each_follower([&](Follower& follower) {
    if (follower.resuming) follower.resuming->progress.on_survey(reply, now, is_cut_off);
  });
  review_by(id, *resumers, now);
}

void Cursors::fetched(const Id& id, const scribe::recovery::Page& page, MonoTime made_at) {
  Resumers* resumers = find_mapped(resumers_, id);
  if (!resumers) return;
  resumers->replay.add(page, made_at, host_.now());
  review_by(id, *resumers, host_.now());
}

// Makes sure that review() runs by `time`. Timers are never cancelled, so one that has been
// superseded does nothing.
void Cursors::review_by(const Id& id, Resumers& resumers, MonoTime time) {
  if (time >= resumers.review_at) return;
  resumers.review_at = time;
  host_.after(time - host_.now(), [this, id] {
    const Resumers* found = find_mapped(resumers_, id);
    if (found && found->review_at <= host_.now()) review(id);
  });
}

// Gives the group's resuming subscribers what has come for them, and asks for what they still lack.
void Cursors::review(const Id& id) {
  JoinedGroup* group = find_mapped(groups_, id);
  Resumers* resumers = find_mapped(resumers_, id);
  if (!group || !resumers) return;
  const scribe::Config& config = scribe_.config();
  const MonoTime now = host_.now();
  MonoTime next = never;
  bool needs_survey = false;
  group->for_each_follower([&](Follower& follower) {
    if (!follower.resuming) return;
    if (follower.resuming->progress.coverage() == Resumption::Coverage::awaited)
      needs_survey = true;
    const MonoTime due = replay_to(id, *group, follower);
    next = std::min(next, due);
  });
  flow_.review(id);
  if (next == never) {
    resumers_.erase(id);
    return;
  }
  const Duration retry = config.heartbeat_interval / 2;
  if (needs_survey && now >= resumers->survey_at) {
    resumers->survey_at = now + retry;
    ++surveys_;
    scribe_.survey(id, surveys_);
  }
  for (const scribe::recovery::Fetch& fetch :
       resumers->replay.take_fetches(id, now, retry, config.outage_max()))
    scribe_.fetch(fetch);
  resumers->replay.trim(now - 3 * config.retention, config.held_bytes_max);
  resumers->review_at = never;
  review_by(id, *resumers, next);
}

// Returns when the subscriber needs attention again. With `never`, it has become like any other.
MonoTime Cursors::replay_to(const Id& id, JoinedGroup& group, Follower& follower) {
  const MonoTime now = host_.now();
  Resumption& progress = follower.resuming->progress;
  if (has_own_replay(id, follower)) {
    if (progress.is_catching_up()) follower.lose({0, true, LossCause::not_subscribed});
    follower.resuming.reset();
    return never;
  }
  warn_if_uncountable(follower);
  for (int runs = 0; progress.is_catching_up(); ++runs) {
    if (runs == replayed_runs_max) return now;
    if (!follower.subscription().has_room_for_replay()) return now + resumer_review_interval;
    if (auto step = progress.next(resumers_.at(id).replay, now)) {
      give_replayed(group, follower, std::move(*step));
    } else if (progress.is_catching_up()) {
      return now + resumer_review_interval;
    }
  }
  if (follower.resuming->report != Report::done) finish_replay(id, follower);
  if (follower.resuming->precedes_log && !follower.reader) read_log_(group, follower);
  // The subscriber has caught up, but its resumption is kept for the lifetime of a ledger. This
  // peer may be behind the cursor, and its root may not have heard of every publisher yet. Those
  // beyond a partition appear when it ends, and a longer partition than this is reported.
  const MonoTime end =
      progress.caught_up_at() + scribe::recovery::ledger_lifetime(scribe_.config());
  if (now < end) return end;
  if (scribe_.has_unreported_loss(id)) return now + scribe_.config().heartbeat_interval;
  follower.resuming.reset();
  return never;
}

void Cursors::give_replayed(JoinedGroup& group, Follower& follower, Resumption::Step step) {
  State& subscription = follower.subscription();
  wire::CursorMark mark = mark_now(false);
  mark.stream = step.stream;
  mark.index = step.index;
  if (!step.message) {
    follower.resuming->counts_losses = true;
    subscription.push(Lost{step.count, true, LossCause::not_subscribed}, {}, mark);
    return flow_.meter_losses(follower, step.count);
  }
  const wire::Multicast& batch = *step.message;
  if (const delivery::Recipient* pattern = follower.resuming->pattern) {
    const delivery::Parts::Received allowed =
        interest_.receive(batch.id, {batch.body, batch.count}, *pattern, Arrival::replayed);
    return give_to_pattern(follower, decoder_.to_run(pattern->creator, batch.id, allowed.batch),
                           allowed.lost, mark);
  }
  if (batch.stored) return;  // The subscriber reads it from the log.
  Message run;
  if (decoder_.to_message(group.name, batch, run))
    subscription.push(std::move(run), batch.count, mark);
}

// --- What the root has not listed ---

// Reports a loss of unknown size if messages may be missing that nobody can list or count. The
// report comes as early as possible, because the missing messages are the older ones.
void Cursors::warn_if_uncountable(Follower& follower) {
  if (follower.resuming->report != Report::undecided) return;
  const bool is_unlisted =
      follower.resuming->progress.coverage() == Resumption::Coverage::incomplete;
  const bool was_passed_by = std::exchange(follower.resuming->was_passed_by, false);
  if (!was_passed_by && !is_unlisted) return;
  follower.resuming->report = Report::warned;
  follower.lose({0, true, LossCause::not_subscribed});
}

// Once the subscriber has caught up, this moves its position to the present.
void Cursors::finish_replay(const Id& id, Follower& follower) {
  warn_if_uncountable(follower);
  State& subscription = follower.subscription();
  const bool is_pattern = follower.resuming->pattern != nullptr;
  const std::uint64_t accounted = follower.resuming->progress.accounted();
  const bool has_lost = follower.resuming->report == Report::warned;
  follower.resuming->report = Report::done;
  const bool ends_in_loss =
      follower.resuming->progress.ends_in_loss() || (has_lost && accounted == 0);
  if (ends_in_loss && subscription.options().last) last_.begin(id, follower);
  if (follower.resuming->precedes_log) return;
  if (const wire::Position end = scribe_.position(id); end && !is_pattern)
    return subscription.skip_to({end.epoch, end.sequence});
  subscription.skip_to(is_pattern ? StreamPosition{} : detail::best_effort_position,
                       mark_now(!scribe_.has_unreported_loss(id)));
}

}  // namespace canopy::node
