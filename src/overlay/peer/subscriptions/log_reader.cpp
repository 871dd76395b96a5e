#include "overlay/peer/subscriptions/log_reader.hpp"

#include <canopy/pattern.hpp>

#include "base/error_cause.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/peer/subscriptions/consumer_lease.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/scribe/common/planted_bug.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::node {

namespace {
// The size of a page that only checks an idle log, or fills a hole before early runs.
constexpr std::uint32_t idle_check_bytes = 16U << 10;
// A hole before a multicast of this size is in a busy stream, which probably fills it by itself.
constexpr std::size_t busy_run_bytes = std::size_t{4} << 10;
constexpr Duration tick_interval = std::chrono::seconds(1);
// For so many ticks, the reader waits for late multicasts before it fetches their messages.
constexpr int patient_ticks_max = 2;
// For so many ticks after a change of the access list, the reader polls the log.
constexpr int access_check_ticks = 4;
// Each early run is charged this many bytes beside its messages.
constexpr std::size_t early_run_overhead = 1024;
// A message gets its time before it is written, and the log finds it only afterwards.
constexpr std::uint64_t log_write_time_ms = 500;
constexpr std::uint64_t clock_drift_ms = 1000;
constexpr Duration lease_retry_pause = std::chrono::milliseconds(50);

// Shortens a run of `count` messages to the first `kept`.
void cut_run(Message& run, std::uint32_t count, std::uint32_t kept) {
  if (kept == 1) {
    std::vector<Event> first;
    take_from_run(run, count, 1, &first);
    run = std::get<Message>(std::move(first.front()));
    return;
  }
  const std::string_view batch = run.payload.view();
  wire::BatchReader reader(batch, count);
  std::size_t size = 0;
  for (std::uint32_t index = 0; index < kept; ++index)
    size += wire::batch_prefix_size + reader.next().size();
  run.payload = Payload(run.payload.owner(), batch.substr(0, size));
}

boost::system::error_code filter_conflict(const std::string& stored) {
  return explained(errc::bad_name, ErrorCause::option_conflict,
                   "the consumer has " +
                       (stored.empty() ? "no filter" : "the filter '" + stored + "'") +
                       ", and this filter would skip its messages. Use another consumer, or remove "
                       "this one with `canopy history GROUP --forget NAME`");
}
}  // namespace

bool LogReader::is_needed(durable::Client& client, const Id& group, peer::GroupJoin kind) {
  const scribe::Scribe& scribe = client.host().scribe;
  if (scribe.is_durable(group) || kind.needs_log) return true;
  // After a restart of the whole ring, this peer may not have heard yet that the group is durable.
  return kind.resumes_log && scribe.access_version(group) == 0 && !scribe.history(group);
}

LogReader::LogReader(durable::Client& client, const interest::CreatedNames& names,
                     const wire::GroupName& group, JoinOptions options,
                     std::shared_ptr<detail::SubscriptionState> subscription,
                     std::function<void()> ended)
    : client_(client),
      name_(group),
      group_(scribe::group_id(group, Id::bits)),
      options_(std::move(options)),
      proof_(client.host().scribe.access_control().prove(group_, wire::Right::join,
                                                         token_key(options_.token))),
      subject_rights_(client.host().scribe, names, group.creator, options_.token),
      subscription_(std::move(subscription)),
      ended_(std::move(ended)),
      early_(client.budget(), client.host().scribe.config().window_budget / 4) {}

// Calls the log, and continues with `then` if that succeeds. After a temporary error, the opening
// is repeated from here, and a read is repeated when ReadProgress asks for the next.
void LogReader::ask(durable::Call call, Step then) {
  if (options_.resume_after) call.set_epoch(options_.resume_after->epoch);
  if (progress_) call.set_epoch(progress_->head().epoch());
  if (contact_ == Contact::answered) {
    contact_ = Contact::asking;
    asked_at_tick_ = ticks_;
  }
  client_.call(std::move(call), [weak = weak_from_this(), then](durable::Answer&& answer) {
    const auto self = weak.lock();
    if (!self) return;
    // An open subscription outlasts any outage. The tree reports the deletion of the group.
    const errc error = error_of(answer);
    const bool fatal = self->join_ || error == errc::denied || error == errc::unsupported ||
                       error == errc::protocol;
    self->reading_ = false;
    if (error == errc{}) {
      self->on_log_answered(answer.head());
      return (*self.*then)(answer);
    }
    if (durable::cause_of(answer) == ErrorCause::consumer_in_use &&
        self->client_.now() < self->awaits_lease_until_) {
      self->later(lease_retry_pause, &LogReader::open);
    } else if (error == errc::bad_position && self->from_future_) {
      self->fail(explained(error, ErrorCause::future_time));
    } else if (error == errc::conflict && !answer.consumers().empty()) {
      self->fail(filter_conflict(answer.consumers(0).filter()));
    } else if (fatal) {
      self->fail(durable::error_code_of(answer));
    } else if (!self->progress_) {
      self->later(tick_interval, &LogReader::open);
    }
  });
}

void LogReader::start(std::shared_ptr<Promise<Subscription>> join) {
  join_ = std::move(join);
  subscription_->set_mode(GroupMode::durable);
  wants_table_ = options_.last && !options_.from && options_.consumer.empty();
  // The reader of a table must get nothing that the log has not stored.
  if (wants_table_) subscription_->set_takes_work(false);
  if (options_.resume_after || !wants_table_) options_.last = false;
  const bool replays = !options_.consumer.empty() || options_.until_end;
  if (replays && !options_.from && !options_.last) options_.from = ReplayStart{};
  if (options_.resume_after) options_.from.reset();
  // The lease of a reader that has crashed must have time to expire.
  awaits_lease_until_ = client_.now() + durable::consumer_lease_time + tick_interval;
  if (!options_.consumer.empty()) reader_ = client_.host().env.random().next() | 1U;
  open();
}

void LogReader::take_over(Duration age, std::uint64_t heard, bool has_route) {
  taken_over_at_ = heard;
  has_route_ = has_route;
  const auto age_ms = static_cast<std::uint64_t>(age / std::chrono::milliseconds(1));
  options_.from = ReplayStart{ReplayStart::Kind::time, std::max(now_ms(), age_ms) - age_ms};
  open();
}

std::uint64_t LogReader::now_ms() const {
  return static_cast<std::uint64_t>(client_.host().env.wall_now().time_since_epoch().count());
}

void LogReader::seek() {
  durable::Call call = durable::make_call(durable::Call::SEEK, name_, proof_);
  call.set_time(options_.from->value);
  ask(std::move(call), &LogReader::on_time_found);
}

// Replaces the time in JoinOptions::from by a position. A time that is ahead of the log by no more
// than clocks may differ is waited for.
void LogReader::on_time_found(const durable::Answer& answer) {
  const std::uint64_t wanted = options_.from->value;
  const auto here = now_ms();
  const std::uint64_t now = answer.time();
  const bool ahead = wanted > now && answer.position() > answer.head().last();
  if (ahead && wanted - now <= durable::clock_skew_ms_max)
    return later(std::chrono::milliseconds(wanted - now), &LogReader::seek);
  // A time in the future becomes position 0. The log refuses that, unless the consumer has a
  // position of its own.
  from_future_ = ahead && wanted > here;
  const std::uint64_t first = std::min(answer.position(), taken_over_at_.value_or(UINT64_MAX));
  options_.from = ReplayStart{ReplayStart::Kind::position, from_future_ ? 0 : first};
  open();
}

void LogReader::open() {
  if (options_.from && options_.from->kind == ReplayStart::Kind::time) return seek();
  durable::Call call = durable::make_call(durable::Call::OPEN, name_, proof_);
  if (options_.resume_after)
    call.set_resumed_consumer(options_.consumer);
  else
    call.set_consumer(options_.consumer);
  call.set_reader(reader_);
  call.set_filter(options_.filter);
  if (options_.last) call.set_start(durable::Call::LAST);
  if (options_.from) {
    const bool earliest = options_.from->kind == ReplayStart::Kind::earliest;
    call.set_start(earliest ? durable::Call::EARLIEST : durable::Call::POSITION);
    call.set_position(options_.from->value);
  }
  ask(std::move(call), &LogReader::on_opened);
}

void LogReader::on_opened(const durable::Answer& answer) {
  const durable::Head& head = answer.head();
  if (!choose_table(answer)) return;
  const auto after = std::exchange(options_.resume_after, std::nullopt);
  const std::uint64_t next = after ? resume(answer, *after) : answer.position();
  progress_ = std::make_unique<durable::ReadProgress>(head, next);
  ahead_ = std::make_shared<durable::ReadAhead>(
      client_, durable::make_call(durable::Call::READ, name_, proof_), [weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->on_drained();
      });
  ahead_->resume(answer);
  if (join_) subscription_->set_has_subjects(answer.has_subjects());
  if (answer.new_consumer()) subscription_->set_new_consumer_at(next);
  if (join_ && options_.until_end && !table_) subscription_->set_log_end(head.last());
  set_end(head);
  first_at_open_ = head.first();
  if (multicast_while_opening_) progress_->poll();
  if (options_.last && !table_ && next == head.last()) marked_last_ = next;
  if (options_.last && !table_ && marked_last_ == 0) subscription_->push(NoLast{});
  // A client that is cut off before it has been told of a loss must be told when it resumes.
  const bool rewinds = after && durable::is_of_log(head, after->epoch) && after->sequence >= next;
  const StreamPosition start = durable::position_in(head, std::max(next - 1, marked_last_));
  if (join_) subscription_->set_position(rewinds ? *after : start);
  if (subscription_->wants_caught_up.exchange(false)) catches_up_at_ = head.last();
  if (table_) open_table(head, after);
  access_version_ = client_.host().scribe.access_version(group_);
  if (reader_ != 0) keep_lease();
  if (join_) {
    const auto join = std::exchange(join_, nullptr);
    join->complete({}, Subscription(subscription_));
  }
  read();
  later(tick_interval, &LogReader::tick);
}

void LogReader::keep_lease() {
  durable::Call renewal = durable::make_call(durable::Call::RENEW_LEASE, name_, proof_);
  renewal.set_consumer(options_.consumer);
  renewal.set_reader(reader_);
  const auto lost = [weak = weak_from_this()](boost::system::error_code error) {
    if (const auto self = weak.lock()) self->fail(error);
  };
  std::make_shared<ConsumerLease>(client_, std::move(renewal), subscription_, lost)->start();
}

// Reports a loss if the log no longer continues from `after`. Returns the next position to deliver.
std::uint64_t LogReader::resume(const durable::Answer& answer, const StreamPosition& after) {
  const durable::Head& head = answer.head();
  const std::uint64_t kept = durable::resumable_length(head, after);
  if (!durable::is_of_log(head, after.epoch))  // The group has been created again.
    subscription_->push(Lost{0, true, LossCause::not_subscribed});
  else if (kept < after.sequence)
    subscription_->push(Lost{after.sequence - kept, true, LossCause::restored},
                        durable::position_in(head, table_ ? 0 : kept));
  return kept + 1;
}

void LogReader::on_multicast(const wire::Multicast& multicast, Message run) {
  if (!multicast.stored && multicast.asking.asker) {  // Requests are not stored.
    const bool may_read_table = progress_ ? table_.has_value() : wants_table_;
    if (!may_read_table) subscription_->offer(std::move(run), multicast.count);
  } else if (!progress_) {
    multicast_while_opening_ = true;
  } else if (!multicast.stored || is_in_scan()) {
    // A message that is not stored was published before the group became durable.
    progress_->poll();
  } else {
    const StreamPosition first{run.epoch, run.position};
    last_heard_ = std::max(last_heard_, first.sequence + multicast.count - 1);
    Run live{std::move(run), multicast.count, skips(name_.name)};
    // The multicast of messages that the log has captured lacks their names, so they must be read.
    const bool is_usable = !multicast.in_filters;
    bool used = false;
    if (is_usable && progress_->continues(first)) used = deliver(live);
    if (used) patient_ticks_ = 0;
    bool is_kept = false;
    if (is_usable && !used) is_kept = keep_for_later(live, multicast.body.size());
    if (!is_kept)
      progress_->on_multicast({first.epoch, first.sequence + multicast.count - 1}, used);
  }
  read();
}

// Keeps a multicast that has come before its turn, and returns whether it has. A kept multicast is
// treated as if the network had delayed it. The oldest ones make way for it, because the newest
// connect to those still to come. Nothing is kept of a log on this machine, which is cheap to read.
bool LogReader::keep_for_later(const Run& run, std::size_t bytes) {
  const StreamPosition first{run.message.epoch, run.message.position};
  if (first.sequence <= progress_->next() || end_ || !subscription_->has_room() ||
      client_.round_trip(group_) == Duration::zero())
    return false;
  while (!early_.empty() && !early_.has_room_for(bytes + early_run_overhead)) drop_early_run();
  const bool was_empty = early_.empty();
  if (!early_.add({run.message, run.count, bytes + early_run_overhead, ticks_})) return false;
  kept_any_ = true;
  if (first != durable::position_in(progress_->head(), first.sequence)) {
    progress_->poll();
  } else if (was_empty && bytes < busy_run_bytes) {
    progress_->on_multicast({first.epoch, first.sequence - 1}, false);
  }
  return true;
}

void LogReader::drop_early_run() { progress_->on_multicast(early_.pop().last(), false); }

void LogReader::deliver_early_runs() {
  while (!early_.empty() && early_.front().first().sequence <= progress_->next()) {
    const EarlyRuns::Run& early = early_.front();
    Run run{early.message, early.count, skips(name_.name)};
    const bool usable = progress_->continues(early.first());
    if (usable) {
      const bool is_delivered = deliver(run);
      if (!is_delivered) return;  // on_drained() tries again.
    }
    patient_ticks_ = 0;
    const StreamPosition last = early_.pop().last();
    progress_->on_multicast(last, usable);
    // The next hole has already had its time to fill. A slow link leaves hundreds of them.
    const bool is_overdue = !early_.empty() && ticks_ > early_.front().tick + patient_ticks_max;
    if (is_overdue && early_.front().first().sequence > progress_->next())
      progress_->on_hole_before(early_.front().first());
  }
}

void LogReader::set_end(const durable::Head& head) {
  if (table_) return;  // see announce_if_current()
  end_ = options_.until_end ? std::optional(head.last()) : std::nullopt;
  if (!options_.until) return;
  if (options_.until->kind == ReplayStart::Kind::time)
    end_search_ = EndSearch{options_.until->value};
  else
    end_ = std::min(options_.until->value, end_.value_or(UINT64_MAX));
}

// Multicasts do not say when they were stored, so near the time only the log can tell the end.
bool LogReader::awaits_end() const { return end_search_ && now_ms() >= end_search_->safe_until_ms; }

void LogReader::seek_end() {
  if (reading_ || !end_search_ || !end_search_->is_due) return;
  end_search_->is_due = false;
  reading_ = true;
  end_search_->asked_at_ms = now_ms();
  durable::Call call = durable::make_call(durable::Call::SEEK, name_, proof_);
  call.set_time(end_search_->time_ms);
  ask(std::move(call), &LogReader::on_end_found);
}

void LogReader::on_end_found(const durable::Answer& answer) {
  if (!end_search_) return;
  const std::uint64_t wanted = end_search_->time_ms;
  const std::uint64_t asked_at = end_search_->asked_at_ms;
  const std::uint64_t now = answer.time();
  // The end is known once the log has a later message, or can get no earlier one any more.
  const bool has_later_message = answer.position() <= answer.head().last();
  const bool has_time_passed = now > wanted && now - wanted >= log_write_time_ms;
  if (has_later_message || has_time_passed) {
    end_ = std::min(answer.position() - 1, end_.value_or(UINT64_MAX));
    end_search_.reset();
  } else if (wanted > now + clock_drift_ms) {
    end_search_->safe_until_ms = asked_at + std::min(wanted - now - clock_drift_ms, UINT64_MAX / 2);
  }
  on_drained();
}

bool LogReader::at_end() const { return end_ && progress_->next() > *end_; }

// Delivers what is at hand, first from pages and then from early runs. It then ends the
// subscription or fetches more, if either is due.
void LogReader::read() {
  if (is_in_scan() && read_table()) return;

  while (progress_ && !reading_ && page_.empty() && !at_end()) {
    const auto page = ahead_->take(progress_->next());
    if (!page) break;
    if (!add_page(*page)) return fail(errc::protocol);
    deliver_page();
  }
  deliver_early_runs();
  announce_if_current();
  if (at_end()) {
    const StreamPosition last = durable::position_in(progress_->head(), progress_->next() - 1);
    const bool has_ended_now = subscription_->detach({}, last);
    if (has_ended_now) ended_();
    return;
  }
  if (awaits_end()) return seek_end();
  if (!progress_ || reading_ || !page_.empty()) return;
  const std::uint64_t kept_from = early_.empty() ? UINT64_MAX : early_.front().first().sequence;
  if (kept_from <= progress_->next()) return;
  const std::uint64_t last =
      std::min({progress_->last_wanted(), end_.value_or(UINT64_MAX), kept_from - 1});
  const bool is_under_way = ahead_->fetch(progress_->next(), last, last_time_);
  if (is_under_way) return;
  const bool must_fetch = progress_->begin_fetch();
  if (!must_fetch) return;
  reading_ = true;
  durable::Call call = durable::make_call(durable::Call::READ, name_, proof_);
  call.set_position(progress_->next());
  call.set_time(last_time_);
  if (progress_->is_checking() || !early_.empty()) call.set_page_bytes(idle_check_bytes);
  ask(std::move(call), &LogReader::on_page);
}

// Ends the subscription if the group has been deleted since it began.
bool LogReader::is_same_life(const durable::Head& head) {
  if (head.life() != progress_->head().life()) {
    fail(explained(errc::no_such_group, ErrorCause::deleted));
    return false;
  }
  // The other side of a split has acknowledged messages that this log will never have.
  if (head.identity() == progress_->head().identity() &&
      head.last_rival() != progress_->head().last_rival())
    subscription_->push(Lost{0, true, LossCause::restored});
  return true;
}

void LogReader::on_page(const durable::Answer& answer) {
  if (at_end()) return;  // Multicasts have brought the rest meanwhile.
  const durable::Head& head = answer.head();
  if (!is_same_life(head)) return;
  ahead_->resume(answer);
  const std::uint64_t lost = progress_->on_fetched(head, !answer.chunks().empty());
  if (lost != 0) {
    // The log has gone back, so the positions that were fetched or heard no longer apply.
    ahead_->clear();
    while (!early_.empty()) early_.pop();
    marked_last_ = 0;
    last_heard_ = 0;
    if (catches_up_at_) catches_up_at_ = head.last();
    set_end(head);
    subscription_->push(Lost{lost, true, LossCause::restored},
                        durable::position_in(head, table_ ? 0 : progress_->next() - 1));
    if (table_) scan_table(SyncState::reset);
    return read();
  }
  if (progress_->next() < head.first() && table_) {
    scan_table(SyncState::behind);
    return read();
  }
  if (progress_->next() < head.first()) {
    if (!subscription_->has_room()) return;  // on_drained() tries again.
    const std::uint64_t expired = std::min(head.first() - 1, end_.value_or(UINT64_MAX));
    const StreamPosition last = durable::position_in(head, expired);
    subscription_->push(Gap{last.epoch, progress_->next(), last.sequence, LossCause::expired});
    // Only what has expired since the subscription began counts as lost here. The log's gateway
    // reports what expired while a consumer was away.
    const std::uint64_t missed_from = std::max(progress_->next(), first_at_open_);
    if (expired >= missed_from) subscription_->count_expired(expired + 1 - missed_from);
    progress_->advance_to(expired + 1);
    if (at_end()) return read();
  }
  if (!add_page(answer)) return fail(errc::protocol);
  on_drained();
}

// Appends the answer's messages to `page_`. Returns false if a chunk is malformed or leaves a hole.
bool LogReader::add_page(const durable::Answer& answer) {
  std::uint64_t end = progress_->next();
  return std::ranges::all_of(answer.chunks(),
                             [&](const std::string& bytes) { return add_chunk(bytes, end); });
}

// A subscription that was taken over wants only the group's own name, and not the log's subjects.
bool LogReader::skips(std::string_view name) const {
  if (taken_over_at_) return name != name_.name;
  return !options_.filter.empty() && !pattern_matches(options_.filter, name);
}

// `end` is the position after the page so far.
bool LogReader::add_chunk(const std::string& bytes, std::uint64_t& end) {
  const auto chunk = std::make_shared<durable::Chunk>();
  const bool is_parsed = durable::parse(bytes, *chunk);
  if (!is_parsed || !durable::is_valid(*chunk) || chunk->position() > end) return false;
  end = std::max(end, chunk->position() + chunk->count());
  Message message;
  message.group = to_group_name(name_);
  message.id = to_message_id(durable::first_id(*chunk));
  message.epoch = durable::position_in(progress_->head(), chunk->position()).epoch;
  message.position = chunk->position();
  message.stored_at_ms = chunk->time();
  last_time_ = chunk->time();
  if (!chunk->names().empty()) {
    add_named(std::move(message), *chunk);
    return true;
  }
  std::string_view payload = chunk->batch();
  if (chunk->count() == 1) payload = wire::BatchReader(payload, 1).next_payload(message.headers);
  message.payload = Payload(chunk, payload);
  const bool came_by_route = chunk->in_routes() && has_route_;
  page_.push_back({std::move(message), chunk->count(), came_by_route || skips(name_.name)});
  return true;
}

// Divides the chunk into runs that the filter takes and runs that it skips.
void LogReader::add_named(Message first, const durable::Chunk& chunk) {
  first.group.name.clear();  // An empty name marks a mixed run (message_run.hpp).
  std::string_view names = chunk.names();
  wire::BatchWriter taken;
  const auto end_run = [&](std::uint32_t end) {
    if (taken.count() == 0) return;
    first.position = chunk.position() + end - taken.count();
    const wire::Batch batch = taken.finish();
    if (batch.count == 1) {
      page_.push_back({run_of_named(first, batch, SIZE_MAX).message, 1});
    } else {
      page_.push_back({first, batch.count});
      page_.back().message.payload = to_payload(batch.body);
    }
  };
  wire::BatchReader contents(chunk.batch(), chunk.count());
  for (std::uint32_t index = 0; index < chunk.count(); ++index) {
    const wire::NamedEntry entry{chunk.sequence() + index, wire::take_name(names), contents.next()};
    if (!skips(entry.name)) {
      const bool is_restricted = subject_rights_.is_restricted(entry.name);
      if (is_restricted || !taken.has_room_for(entry.size())) end_run(index);
      entry.append_to(taken);
      if (!is_restricted) continue;
      end_run(index + 1);
      page_.back().restricted_subject = entry.name;
      continue;
    }
    end_run(index);
    if (index == 0 || !page_.back().skipped) {
      page_.push_back({{}, 0, true});
      page_.back().message.position = chunk.position() + index;
    }
    ++page_.back().count;
  }
  end_run(chunk.count());
}

void LogReader::on_drained() {
  subscription_->set_access_version(client_.host().scribe.access_version(group_));
  deliver_page();
  read();
}

void LogReader::deliver_page() {
  while (!page_.empty()) {
    const bool is_delivered = deliver(page_.front());
    if (!is_delivered) return;
    page_.pop_front();
    announce_if_current();
  }
}

// Returns false while it is unknown whether the reader may see the run. If not, the run is skipped.
bool LogReader::check_subject(Run& run) {
  if (run.restricted_subject.empty()) return true;
  const auto verdict = subject_rights_.verdict(run.restricted_subject, [this](bool has_failed) {
    later(has_failed ? tick_interval : Duration::zero(), &LogReader::on_drained);
  });
  run.skipped = verdict == SubjectRights::Verdict::refused;
  return verdict != SubjectRights::Verdict::unknown;
}

// Queues the run's messages from the next position up to the end. The run must not start after the
// next position. Returns false if it has to wait, for room, an access list or the end.
bool LogReader::deliver(Run& run) {
  if (is_in_scan())
    return check_subject(run) && (run.skipped || subscription_->offer(run.message, run.count));

  const std::uint64_t next = progress_->next();
  const std::uint64_t known = next - run.message.position;
  if (known >= run.count || at_end()) return true;
  if (awaits_end() || !check_subject(run)) return false;
  if (end_ && *end_ - run.message.position < run.count - 1) {
    const auto kept = static_cast<std::uint32_t>(*end_ - run.message.position + 1);
    if (!run.skipped) cut_run(run.message, run.count, kept);
    run.count = kept;
  }
  if (run.skipped) {
    progress_->advance_to(run.message.position + run.count);
    skipped_ = true;
    return true;
  }
  if (known != 0) take_from_run(run.message, run.count, static_cast<std::uint32_t>(known), nullptr);
  run.count -= static_cast<std::uint32_t>(known);
  run.message.last = next == marked_last_ || is_incomplete();
  const bool is_taken = subscription_->offer(run.message, run.count);
  if (!is_taken && scribe::planted_bug != scribe::PlantedBug::refusal_ignored) return false;
  progress_->advance_to(next + run.count);
  skipped_ = false;
  return true;
}

void LogReader::later(Duration delay, void (LogReader::*step)()) {
  client_.host().env.after(delay, [weak = weak_from_this(), step] {
    if (const auto self = weak.lock()) (*self.*step)();
  });
}

void LogReader::tick() {
  ++ticks_;
  lost_since_tick_ = false;
  watch_log();
  if (end_search_) end_search_->is_due = true;
  // Only the gateway checks this subscription's own token, and it follows a change within 2 s.
  const std::uint64_t version = client_.host().scribe.access_version(group_);
  if (version != access_version_) {
    access_version_ = version;
    access_checks_left_ = access_check_ticks;
  }
  if (access_checks_left_ > 0) {
    --access_checks_left_;
    progress_->poll();
  }
  // The subscriber is told of skipped positions. Otherwise a consumer with a rare filter would seem
  // to lag, and later to have missed messages.
  if (skipped_ && !is_incomplete() && progress_->next() > 1 && subscription_->has_room()) {
    skipped_ = false;
    subscription_->skip_to(durable::position_in(progress_->head(), progress_->next() - 1));
  }
  if (!subscription_->has_room()) {
    while (!early_.empty()) drop_early_run();
  }
  // On busy links, the multicasts may be seconds behind the log.
  const bool expects_multicasts = progress_->last_wanted() < progress_->next() &&
                                  progress_->next() <= progress_->head().last() &&
                                  client_.round_trip(group_) != Duration::zero();
  const bool is_worth_waiting = kept_any_ || expects_multicasts;
  kept_any_ = false;
  if (is_worth_waiting && patient_ticks_ < patient_ticks_max) {
    ++patient_ticks_;
  } else {
    progress_->tick();
    // The hole has not filled by itself.
    if (!early_.empty() && patient_ticks_ != 0) progress_->on_hole_before(early_.front().first());
  }
  ahead_->tick();
  read();
  later(tick_interval, &LogReader::tick);
}

durable::BridgeProgress LogReader::progress() const {
  if (!progress_) return {};
  const std::uint64_t queued =
      std::min<std::uint64_t>(subscription_->backlog().unread, progress_->next());
  return {progress_->next() - queued, std::max(last_heard_, progress_->head().last()), queued != 0};
}

std::uint64_t LogReader::unqueued() const {
  if (!progress_) return 0;
  const std::uint64_t last =
      std::min(end_.value_or(UINT64_MAX), std::max(last_heard_, progress_->head().last()));
  const std::uint64_t next = std::max(progress_->next(), progress_->head().first());
  return last + 1 - std::min(last + 1, next);
}

void LogReader::report_unread() {
  if (!progress_ && taken_over_at_) subscription_->push(Lost{0, true, LossCause::expired});
  if (!progress_) return;
  const std::uint64_t next = progress_->next();
  const std::uint64_t last =
      std::min(end_.value_or(UINT64_MAX), std::max(last_heard_, progress_->head().last()));
  const bool end_unknown = lost_since_tick_ && end_ != last;
  if (next > last && !end_unknown) return;
  if (next <= last) subscription_->count_expired(last + 1 - next);
  subscription_->push(Gap{durable::position_in(progress_->head(), next).epoch, next,
                          end_unknown ? 0 : last, LossCause::expired});
}

void LogReader::stop(boost::system::error_code reason) {
  if (join_) join_->fail(reason);
  if (reason == errc::no_such_group) report_unread();
  subscription_->detach(reason);
}

void LogReader::fail(boost::system::error_code error) {
  stop(error);
  ended_();
}

}  // namespace canopy::node
