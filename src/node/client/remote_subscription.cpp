#include "node/client/remote_subscription.hpp"

#include "base/error_text.hpp"
#include "node/client/connection/reconnecting.hpp"
#include "node/client/join_terms.hpp"

namespace canopy::client {
namespace {

using Work = WorkAccount::State;

constexpr std::chrono::seconds first_join_time_max{60};
constexpr std::chrono::seconds offline_join_time_max{10};
constexpr std::chrono::milliseconds progress_interval{50};
constexpr std::chrono::milliseconds hold_interval{1};
constexpr std::chrono::seconds read_check_interval{1};
constexpr std::chrono::milliseconds token_check_interval{200};
// Each Join brings another window, so a queue with this much is read before the next.
constexpr std::size_t rejoin_bytes_max = std::size_t{32} << 20;
// With more running jobs than this, later ones are confirmed only after the earlier ones.
constexpr int unfinished_listed_max = 4096;

// The daemon keeps a replay's consumer until the subscriber has got through the queue.
void release_consumer_when_finished(Uplink& uplink, std::uint64_t join,
                                    const std::weak_ptr<FeedQueue>& weak) {
  if (const auto queue = weak.lock(); queue && !queue->is_finished())
    uplink.timers().after(progress_interval, [&uplink, join, weak] {
      release_consumer_when_finished(uplink, join, weak);
    });
  else if (uplink.is_online())
    uplink.connection().release(join);
}

}  // namespace

bool ByAge::operator()(const std::shared_ptr<RemoteSubscription>& a,
                       const std::shared_ptr<RemoteSubscription>& b) const {
  return a->number_ < b->number_;
}

template <class Member>
auto RemoteSubscription::weakly(Member member) {
  return [weak = weak_from_this(), member](const auto&... arguments) {
    if (const auto self = weak.lock()) std::invoke(member, *self, arguments...);
  };
}

template <class Member>
auto RemoteSubscription::posting(Member member) {
  return [host = context_.host, call = weakly(member)](auto... arguments) {
    host->post_always([call, arguments...] { call(arguments...); });
  };
}

RemoteSubscription::RemoteSubscription(SubscriptionContext& context, const GroupName& group,
                                       JoinOptions options, SubscriberTerms terms,
                                       std::shared_ptr<Promise<Subscription>> joined)
    : context_(context),
      uplink_(context.uplink),
      options_(std::move(options)),
      terms_(std::move(terms)),
      join_(join_for(group, options_)),
      joined_(std::move(joined)),
      request_(uplink_, {std::bind_front(&RemoteSubscription::next_request, this),
                         std::bind_front(&RemoteSubscription::on_answer, this),
                         std::bind_front(&RemoteSubscription::retries, this),
                         std::bind_front(&RemoteSubscription::on_interrupted, this)}),
      work_{.shares = !options_.queue_group.empty()} {
  if (terms_.window != 0) join_.set_window(terms_.window);
  if (terms_.work_window != 0) join_.set_work_window(terms_.work_window);
}

void RemoteSubscription::set_timer(Duration time, void (RemoteSubscription::*member)()) {
  uplink_.timers().cancel(timer_);
  timer_ = uplink_.timers().after(time, weakly(member));
}

// --- Joining ---

void RemoteSubscription::start() {
  context_.all.insert(shared_from_this());
  set_timer(uplink_.is_online() ? first_join_time_max : offline_join_time_max,
            &RemoteSubscription::time_out);
  subscribe();
}

void RemoteSubscription::time_out() {
  end(with_text(errc::timed_out, {}, "timed out waiting for a daemon"));
}

void RemoteSubscription::subscribe() {
  if (joined_ && joined_->claimed()) return end(errc::cancelled);
  try {
    request_.start();
  } catch (const Failure&) {
    end(errc::too_large);
  }
}

std::optional<control::Join> RemoteSubscription::next_request() {
  if (queue_ && queue_->charged_bytes() > rejoin_bytes_max) return std::nullopt;
  control::Join join = join_;
  if (sync_state_ != SyncState::caught_up) join.set_tells_caught_up(true);
  if (terms_.limits) {
    const std::optional<control::SharedLimits> limits = terms_.limits();
    if (!limits) {
      set_timer(retry_pause, &RemoteSubscription::subscribe);
      return std::nullopt;
    }
    *join.mutable_shared_limits() = *limits;
  }
  if (log_end_ != 0) {
    join.set_until_end(false);
    join.set_until_kind(static_cast<std::uint32_t>(ReplayStart::Kind::position));
    join.set_until_value(log_end_);
  }
  return join;
}

void RemoteSubscription::on_joined(const control::Answer& answer) {
  uplink_.timers().cancel(timer_);
  token_.on_accepted();
  received_ = read_ = 0;
  replies_ = std::make_shared<OwedReplies>(uplink_, request_.id(),
                                           weakly(&RemoteSubscription::end_if_due));
  // A daemon that does not continue the cursor ends it.
  if (queue_ && options_.cursor)
    queue_->skip_to(
        {}, mark() ? mark() : wire::CursorMark{wire::CursorMark::begins, 0, uplink_.wall_now()});
  if (queue_ && terms_.rejoined) terms_.rejoined(mode_of(answer.joined().mode()));
  if (log_end_ == 0 && !options_.until) log_end_ = answer.joined().log_end();
  if (queue_) return;
  abandoned_->group = join_.name();
  const auto abandoned = [&publisher = context_.publisher, host = context_.host, member = options_,
                          left = abandoned_](const Jobs& jobs) {
    for (const FeedQueue::Delivery& run : jobs) left->count += run.count;
    host->post_always([&publisher, member, jobs, left] {
      for (const FeedQueue::Delivery& run : jobs) left->count -= run.count;
      client::pass_on(publisher, member, left->tally, jobs, left->own);
    });
  };
  queue_ = std::make_shared<FeedQueue>(
      context_.executor, value_of(answer.joined().group()), options_, join_.window(),
      FeedQueue::Hooks{posting(&RemoteSubscription::on_progress),
                       posting(&RemoteSubscription::drain), abandoned});
  queue_->first_mark = mark();
  queue_->keep_cursor();
  queue_->set_mode(mode_of(answer.joined().mode()));
  queue_->set_has_subjects(answer.joined().named() && !options_.pattern);
  if (terms_.jobs) queue_->set_confirmation(FeedQueue::Confirmation::in_order);
  queue_->set_new_consumer_at(answer.joined().new_consumer_at());
  queue_->set_position({answer.position().epoch(), answer.position().sequence()});
  queue_->on_end(
      [leave = posting(&RemoteSubscription::leave)] { leave(std::uncaught_exceptions() != 0); });
  if (terms_.token && (options_.pattern || work_.shares)) watch_token();
  std::exchange(joined_, nullptr)->complete({}, Subscription(queue_));
}

bool RemoteSubscription::retries(const control::Failure& failure) {
  const bool retries = is(failure, errc::shutting_down) ||
                       (queue_ && is_temporary(Failure(failure.text(), failure.error())));
  if (retries && terms_.retrying) terms_.retrying(error_of(failure));
  return retries;
}

void RemoteSubscription::on_interrupted() {
  if (replies_) replies_->end_all();
  work_.disconnected();
  restore_jobs();
  if (!uplink_.is_online()) on_unreachable();
  if (ending_) end(*ending_);
}

void RemoteSubscription::on_unreachable() {
  if (!queue_ || ending_ || sync_state_ == SyncState::daemon_unreachable) return;
  sync_state_ = SyncState::daemon_unreachable;
  queue_->push(Sync{sync_state_});
}

void RemoteSubscription::on_daemon_back() {
  if (sync_state_ != SyncState::daemon_unreachable) return;
  control::Progress progress;
  control::WorkDone& work = *progress.add_work();
  work.set_join(request_.id());
  work.set_wants_caught_up(true);
  uplink_.report(std::move(progress));
}

// --- Replacing the token ---

// The refused token is never shown again. On a local socket, another client's might admit it.
void RemoteSubscription::await_token(error_code refusal) {
  const auto token = token_.on_refused(join_.token(), uplink_.now());
  if (!token || ending_) return end(refusal);
  if (*token == join_.token()) {
    timer_ = uplink_.timers().after(
        retry_pause, std::bind_front(weakly(&RemoteSubscription::await_token), refusal));
    return;
  }
  join_.set_token(*token);
  request_.replace();
}

// No refusal comes for a pattern or a queue member, which silently skips what it may not join. It
// therefore moves to a new token as soon as its file has one.
void RemoteSubscription::watch_token() {
  uplink_.timers().after(token_check_interval, weakly(&RemoteSubscription::watch_token));
  if (!request_.is(State::joined) || ending_ || work_.state != Work::open) return;
  const auto token = token_.take_replacement();
  if (!token) return;
  join_.set_token(*token);
  // It keeps the jobs that it has, as after a lost connection. The rest go to the new Join.
  control::Progress progress;
  control::WorkDone& work = *progress.add_work();
  work.set_join(request_.id());
  work.set_count(work_.received - work_.earlier);
  uplink_.report(std::move(progress));
  request_.replace();
}

// --- Receiving ---

void RemoteSubscription::on_answer(const control::AnswerEnvelope& answer) {
  const control::Answer& header = answer.header;
  if (work_.note(header) != 0 && terms_.jobs) terms_.jobs->has_had_jobs = true;
  if (queue_ && !options_.consumer.empty() &&
      (header.has_done() || (header.has_failure() && error_cause(error_of(header.failure())) ==
                                                         ErrorCause::consumer_in_use)))
    release_consumer_when_finished(uplink_, request_.id(), queue_);
  if (header.has_failure()) return on_failure(error_of(header.failure()));
  if (header.has_joined()) {
    on_joined(header);
  } else if (!queue_ || is_joining()) {
    end(errc::protocol);
  } else if (message_count(header) != 0) {
    on_messages(answer);
  } else if (header.has_done()) {
    end({}, {header.position().epoch(), header.position().sequence()});
  } else if (header.recall()) {
    on_recall();
  } else if (header.has_handed_back()) {
    on_handed_back();
  } else {
    on_notice(header);
  }
}

// The daemon counts the jobs of a deleted group that remain unconfirmed. A subscriber that confirms
// in order therefore keeps reporting until it has done them.
void RemoteSubscription::on_failure(error_code error) {
  if (error == errc::denied) return await_token(error);
  if (!work_.deleted || !terms_.jobs || ending_) return end(error);
  ending_ = errc::no_such_group;
  queue_->detach(error);
  if (terms_.ended) terms_.ended();
}

void RemoteSubscription::on_messages(const control::AnswerEnvelope& answer) {
  const control::Answer& header = answer.header;
  received_ += message_count(header);
  auto [run, count] = run_in(answer, queue_->group());
  if (count == 0) return;
  if (header.message().has_reply_within_ms())
    run.request = replies_->open(header.message(), queue_, context_.host);
  queue_->charge(run, count, wire::flow_bytes(answer.body.size(), count));
  if (run.anycast && run.request)
    queue_->take(run);
  else if ((run.anycast || work_.shares) && work_.state == Work::asked)
    set_aside_.push_back({std::move(run), count});
  else
    queue_->push(std::move(run), count, mark());
}

void RemoteSubscription::on_notice(const control::Answer& answer) {
  const StreamPosition position{answer.position().epoch(), answer.position().sequence()};
  if (answer.has_lost()) {
    const Lost lost{answer.lost().count(), answer.lost().on_the_way(),
                    control::cause_of(answer.lost().cause())};
    if (!lost.on_the_way) queue_->count_lost(lost.count);
    if (lost.cause == LossCause::restored) log_end_ = 0;  // that position is another message's now
    if (terms_.takes_loss && terms_.takes_loss(lost)) return;
    queue_->push(lost, position, mark());
  } else if (answer.has_gap()) {
    const Gap gap{answer.gap().epoch(), answer.gap().first(), answer.gap().last(),
                  control::cause_of(answer.gap().cause())};
    if (terms_.takes_loss && terms_.takes_loss(gap)) return;
    gap.cause == LossCause::slow_subscriber ? queue_->miss(gap) : queue_->push(gap);
  } else if (answer.has_presence()) {
    queue_->push(value_of(answer.presence()));
  } else if (answer.has_no_last()) {
    queue_->push(NoLast{});
  } else if (answer.has_sync()) {
    sync_state_ = static_cast<SyncState>(answer.sync());
    queue_->push(Sync{sync_state_}, position);
  } else if (answer.has_request_ended()) {
    const control::RequestEnded& ended = answer.request_ended();
    replies_->end(from_proto(ended.id()), error_of(ended.error(), 0, ended.text()));
    queue_->drop_ended_requests();
    end_if_due();
  } else if (position.epoch != 0 && position.sequence != 0) {
    queue_->skip_to(position);
  } else if (mark()) {
    queue_->skip_to(position, mark());
  }
}

// --- Flow control ---

void RemoteSubscription::on_progress(bool urgent) {
  if (urgent)
    report();
  else
    uplink_.timers().after(progress_interval, weakly(&RemoteSubscription::report));
}

void RemoteSubscription::report() {
  FeedQueue::Progress taken = queue_->take_progress();
  unfinished_ = std::move(taken.unfinished);
  work_.started = taken.jobs_started;
  // The daemon counts only the jobs that it has sent itself.
  const std::uint64_t counted = std::max(work_.done, work_.earlier);
  const std::uint64_t finished = taken.jobs_done - std::min(taken.jobs_done, counted);
  work_.done = std::max(work_.done, taken.jobs_done);
  if (work_.state == Work::recalled && work_.done == work_.started && !ending_)
    uplink_.timers().after({}, weakly(&RemoteSubscription::answer_recall));
  if (ending_ == errc::no_such_group && work_.done == work_.received)
    return end(errc::no_such_group);
  if (request_.is(State::waiting) && !ending_) set_timer({}, &RemoteSubscription::subscribe);
  if (!request_.is(State::joined)) return;
  const bool has_read = update_read();
  if (finished == 0 && taken.freed_bytes == 0 && !has_read) return;
  control::Progress progress;
  progress.set_anycasts(static_cast<std::uint32_t>(finished));
  control::WorkDone& work = *progress.add_work();
  const auto running = std::distance(unfinished_.upper_bound(work_.earlier), unfinished_.end());
  const std::uint64_t last = confirms_singly() ? work_.started : work_.done;
  if (work_.state == Work::open && last > work_.earlier)
    work.set_finished(last - work_.earlier - static_cast<std::uint64_t>(running));
  work.set_join(request_.id());
  work.set_credit(taken.freed_bytes);
  work.set_read(read_);
  uplink_.report(std::move(progress));
  confirm_after_publishes();
}

// Returns whether the number has changed. Taking a job or a request causes no report by itself, so
// the queue is checked again for as long as it has messages.
bool RemoteSubscription::update_read() {
  const auto queued = static_cast<std::int64_t>(queue_->backlog().unread);
  if (queued != 0 && !std::exchange(rechecks_read_, true)) {
    uplink_.timers().after(read_check_interval, weakly([](RemoteSubscription& self) {
                             self.rechecks_read_ = false;
                             self.report();
                           }));
  }
  return std::exchange(read_, received_ - queued) != received_ - queued;
}

// The daemon keeps a job until its results are acknowledged, or a crash would lose both. The
// worker gets further jobs meanwhile, because its results may be waiting for that very worker.
void RemoteSubscription::confirm_after_publishes() {
  if (confirming_ || work_.state != Work::open || confirmed_ == work_.done) return;
  confirming_ = true;
  confirmed_ = work_.done;
  control::WorkDone work;
  confirm_up_to(confirms_singly() ? work_.started : work_.done, work);
  const auto send =
      std::bind_front(weakly(&RemoteSubscription::send_confirmation), work, work_.earlier);
  // The results may still be in the mailbox.
  context_.host->post_always(
      [&publisher = context_.publisher, send] { publisher.when_settled(send); });
}

void RemoteSubscription::send_confirmation(const control::WorkDone& work, std::uint64_t earlier) {
  // The results have their outcomes, but another thread has yet to judge them.
  if (request_.is(State::joined) && work_.state == Work::open && !queue_->may_confirm(confirmed_)) {
    uplink_.timers().after(
        hold_interval,
        std::bind_front(weakly(&RemoteSubscription::send_confirmation), work, earlier));
    return;
  }
  confirming_ = false;
  if (!request_.is(State::joined)) return;
  if (work_.state == Work::open && earlier == work_.earlier) {
    control::Progress progress;
    (*progress.add_work() = work).set_join(request_.id());
    uplink_.report(std::move(progress));
  }
  confirm_after_publishes();
}

void RemoteSubscription::confirm_up_to(std::uint64_t count, control::WorkDone& work) const {
  work.set_count(count - std::min(count, work_.earlier));
  for (const std::uint64_t number : unfinished_) {
    if (number <= work_.earlier) continue;
    if (work.unfinished_size() == unfinished_listed_max)
      return work.set_count(number - 1 - work_.earlier);
    work.add_unfinished(number - work_.earlier);
  }
}

bool RemoteSubscription::confirms_singly() const {
  return queue_->confirmation() == FeedQueue::Confirmation::singly;
}

// --- Ending ---

// A subscriber that is stopped together with its daemon may still have to give up its running job.
// The daemon takes only one hand-back, so that waits for the job's end.
void RemoteSubscription::on_recall() {
  if (work_.state != Work::recalled || terms_.recall_delay_max == Duration())
    return hand_back_waiting();
  set_aside_ = queue_->take_jobs();
  report();
  set_aside_from_ = work_.started;
  set_timer(terms_.recall_delay_max, &RemoteSubscription::answer_recall);
}

void RemoteSubscription::answer_recall() {
  if (work_.state != Work::recalled) return;
  const bool is_aborting = terms_.is_aborting && terms_.is_aborting();
  hand_back(is_aborting ? work_.done : work_.started, !is_aborting);
}

void RemoteSubscription::hand_back_waiting() {
  if (work_.state != Work::open && work_.state != Work::recalled) return;
  std::ranges::move(queue_->take_jobs(), std::back_inserter(set_aside_));
  report();
  hand_back(work_.started, true);
}

void RemoteSubscription::on_handed_back() {
  if (terms_.jobs) {
    terms_.jobs->passed_on += std::exchange(work_.passed_on, 0);
    terms_.jobs->lost += std::exchange(work_.discarded, 0);
  }
  restore_jobs();
  end_if_due();
}

// Queues the jobs again that were set aside, apart from those that the daemon has taken back.
void RemoteSubscription::restore_jobs() {
  if (!queue_) return;
  std::uint64_t number = set_aside_from_;
  Jobs jobs = std::exchange(set_aside_, {});
  std::erase_if(jobs, [&](const auto& run) {
    return std::exchange(number, number + run.count) >= work_.received;
  });
  if (ending_ == errc::not_joined) return pass_on(jobs);
  for (FeedQueue::Delivery& run : jobs)
    queue_->push(std::get<Message>(std::move(run.event)), run.count);
  if (work_.discarded != 0 && !terms_.jobs)
    queue_->push(Lost{std::exchange(work_.discarded, 0), true, LossCause::not_subscribed});
}

void RemoteSubscription::drain() {
  if (ending_) return;
  ending_ = errc::cancelled;
  if (work_.state == Work::open) hand_back(work_.received, true);
  end_if_due();
}

void RemoteSubscription::leave(bool by_exception) {
  ending_ = errc::not_joined;
  report();
  // A program that is failing may never send the results of its finished jobs.
  const bool has_unsent_results = !context_.publisher.is_settled();
  pass_on(take_unreturnable());
  if (work_.state != Work::open && work_.state != Work::recalled) return end_if_due();

  control::Progress progress = work_.hand_back(work_.started, false);
  control::WorkDone& work = *progress.mutable_work(0);
  const bool is_held = !queue_->may_confirm();
  const bool returns_started = by_exception || is_held || !unfinished_.empty();
  if (is_held || (returns_started && has_unsent_results))
    work.clear_count();
  else if (returns_started)
    confirm_up_to(queue_->confirmation() == FeedQueue::Confirmation::by_receiving ? work_.done
                                                                                  : work_.started,
                  work);
  work.set_wants_outcome(terms_.jobs != nullptr);
  uplink_.report(std::move(progress));
  set_aside_from_ = set_aside_.empty() ? work_.received : work_.started;
  abandoned_->own = work_.claimed - work_.started;
  const bool wants_outcome = terms_.jobs && (work_.shares || work_.received != work_.earlier);
  // Without jobs, no outcome matters, and later operations find the membership gone.
  if (!wants_outcome && !returns_started && work_.claimed == work_.received && replies_->empty())
    return end(errc::not_joined);
  end_if_due();
}

// Notes the jobs that the subscriber has abandoned as unfinished. Returns those that no daemon has
// a copy of or has passed on.
RemoteSubscription::Jobs RemoteSubscription::take_unreturnable() {
  const bool has_copies = work_.state == Work::open || work_.state == Work::recalled;
  const bool has_returned = work_.state == Work::asked || work_.state == Work::returned;
  Jobs only_here;
  unfinished_.clear();
  for (auto& [number, job] : queue_->take_abandoned()) {
    unfinished_.insert(number);
    if ((has_copies && number > work_.earlier) || (has_returned && number > work_.claimed))
      continue;
    only_here.push_back({std::move(job)});
  }
  return only_here;
}

void RemoteSubscription::pass_on(const Jobs& jobs) const {
  client::pass_on(context_.publisher, options_, terms_.jobs, jobs, UINT64_MAX);
}

void RemoteSubscription::stop() {
  if (ending_ != errc::not_joined) ending_ = errc::shutting_down;
  hand_back_waiting();
  if (replies_) replies_->end_all();
  end_if_due();
}

void RemoteSubscription::hand_back(std::uint64_t count, bool may_keep) {
  set_aside_from_ = set_aside_.empty() ? work_.received : work_.started;
  uplink_.report(work_.hand_back(count, may_keep));
}

// The Join stays until the subscriber has answered its requests.
void RemoteSubscription::end_if_due() {
  if (!ending_ || work_.state == Work::asked) return;
  if (!replies_ || replies_->empty()) return end(*ending_);
  queue_->detach(*ending_);
}

void RemoteSubscription::end(error_code reason, const StreamPosition& reached) {
  const auto self = shared_from_this();
  if (context_.all.erase(self) == 0) return;
  uplink_.timers().cancel(timer_);
  if (work_.deleted) {
    control::Progress progress;
    work_.done = terms_.jobs ? queue_->take_progress().jobs_done : work_.received;
    work_.confirm(progress);
    uplink_.report(std::move(progress));
  }
  request_.cancel();
  if (joined_) return joined_->fail(reason);
  replies_->end_all();
  // The daemon hands on its own jobs when the connection closes.
  if (reason == errc::shutting_down && work_.state == Work::open)
    abandoned_->own = work_.earlier - std::min(work_.earlier, queue_->take_progress().jobs_started);
  restore_jobs();
  note_lost_jobs(terms_.jobs.get(), join_.name(), work_.discarded);
  queue_->detach(reason, reached);
  if (terms_.ended) terms_.ended();
}

}  // namespace canopy::client
