#include "clients/session/feed.hpp"

#include <utility>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/post.hpp>

#include "clients/session/feed_merger.hpp"
#include "node/publish_intake.hpp"
#include "overlay/peer/subscriptions/head_starts.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"

namespace canopy::clients {

Feed::Feed(Session& session, std::string id, GroupName group, JoinOptions options,
           std::shared_ptr<Sink> sink)
    : session_(session),
      id_(std::move(id)),
      group_(std::move(group)),
      options_(std::move(options)),
      sink_(std::move(sink)) {
  if (session.merger_) {
    tag_ = session.merger_->add(*this);
    options_.shared_room =
        detail::OrderedRoom{options_.shared_room, session.merger_, tag_}.as_shared_room();
  }
  if (!(options_.pattern || options_.direct || !options_.queue_group.empty()) ||
      session.client().is_local)
    return;
  options_.token_only = true;
  resumes_pattern_ = std::exchange(options_.resume_after, std::nullopt).has_value();
}

void Feed::start() {
  review_rights();
  if (closed_) return;
  joining_ = false;
  // The node checks the token for each matching group.
  if (options_.pattern || options_.direct) return join();
  if (checks_after_join()) return join();
  // The check needs the group's root, which may be silent. A group that nobody has created has no
  // list, and other peers can vouch for that.
  node::TimerQueue& timers = session_.hub().timers;
  node::TimerQueue::Entry timer = node::TimerQueue::none;
  if (node::HeadStarts::applies_to(options_)) {
    const auto ask_others = [this] {
      if (joining_) return;
      const auto vouched = while_open([this] { join(); });
      node::PublishIntake::of(session_.hub().node).when_not_created(group_, vouched);
    };
    timer = timers.after(node::HeadStarts::patience, while_open(ask_others));
  }
  session_.check(group_, GroupRight::join, options_.token, Freshness::current,
                 while_open([this, &timers, timer](error_code error) {
                   timers.cancel(timer);
                   if (!error) return join();
                   if (!joining_ || error == errc::denied) end(error);
                 }));
}

// The join tells whether the group has a list at all, which saves most subjects a search for their
// root and a link to it. A queue member could take work meanwhile.
bool Feed::checks_after_join() const {
  return node::HeadStarts::applies_to(options_) && options_.queue_group.empty() &&
         !options_.pattern && !options_.direct;
}

void Feed::join() {
  if (std::exchange(joining_, true)) return;
  const auto done = while_open([this, signal = cancel_](error_code error, Subscription made) {
    if (!error && seems_closed()) return refuse_if_deleted(std::move(made));
    if (error || !checks_after_join() || Reader::of(made).access_version() == 0)
      return joined(error, std::move(made));
    const auto held = std::make_shared<Subscription>(std::move(made));
    session_.check(
        group_, GroupRight::join, options_.token, Freshness::current,
        while_open([this, held](error_code verdict) { joined(verdict, std::move(*held)); }));
  });
  session_.hub().node.async_join(group_, options_,
                                 boost::asio::bind_cancellation_slot(cancel_->slot(), done));
}

// Whether a NATS client has subscribed to the name of a deleted group that was restricted. The
// table lists the name only once the subscription exists.
bool Feed::seems_closed() const {
  if (tag_ == 0 || options_.pattern || checks_after_join()) return false;
  const node::SharedIndex& index = node::PublishIntake::of(session_.hub().node).index();
  const std::string& creator = session_.hub().cluster;
  return index.with_matches(creator, group_.name, [&](const interest::Matches& /*matches*/) {
    const interest::NameCounts* counts = index.find_name(interest::hash_name(creator, group_.name));
    return counts && counts->deleted != 0 && counts->restricted >= counts->deleted;
  });
}

// The group may just have been created again.
void Feed::refuse_if_deleted(Subscription subscription) {
  const auto held = std::make_shared<Subscription>(std::move(subscription));
  const auto decide = [this, held](error_code error, const GroupDefinition& /*definition*/) {
    error_cause(error) == ErrorCause::deleted ? end(errc::denied) : joined({}, std::move(*held));
  };
  node::PublishIntake::of(session_.hub().node).restrictions(group_, while_open(decide));
}

void Feed::joined(error_code error, Subscription subscription) {
  // A NATS client subscribes to a name, whether or not it has a group.
  if (error_cause(error) == ErrorCause::deleted && checks_after_join()) {
    options_.direct = options_.token_only = true;
    joining_ = false;
    return join();
  }
  if (error) return end(error);
  subscription_ = std::move(subscription);
  position_ = subscription_.position();
  Reader& reader = Reader::of(subscription_);
  reader.returns = tag_ == 0;  // NATS clients get nothing from before they subscribed
  reader.commits_late = !options_.consumer.empty() && sink_->releases_consumer();
  if (options_.cursor) sink_->on_mark(reader.first_mark);
  if (!std::exchange(started_, true)) {
    sink_->on_started({}, subscription_);
  } else if (reader.first_mark) {
    sink_->on_notice(Gap{0, 0, position_.sequence, LossCause::not_subscribed}, position_);
  }
  const bool continues = reader.first_mark && reader.first_mark.stream != wire::CursorMark::begins;
  if (resumes_pattern_ && !continues)
    sink_->on_notice(Lost{0, true, LossCause::not_subscribed}, position_);
  if (tag_ != 0) session_.merger_->on_started(tag_, *sink_);
  if (draining_) drain();
  pump();
}

void Feed::drain() {
  draining_ = true;
  if (!subscription_ || options_.queue_group.empty()) return subscription_.drain();
  const auto reader = Reader::share(subscription_);
  reader->offer_work([reader] { reader->drain(); });
}

void Feed::review_rights() {
  if (!session_.permissions().may_subscribe(group_, options_)) end(errc::denied);
}

void Feed::retry() {
  if (std::exchange(check_failed_, false)) pump();
}

// The result may be called on any thread.
std::function<void()> Feed::pump_poster() {
  return [executor = session_.hub().node.get_executor(), resume = while_open([this] { pump(); })] {
    boost::asio::post(executor, resume);
  };
}

// The second turn usually finds nothing. Otherwise the other subscriptions come first.
void Feed::pump() {
  if (tag_ != 0) return pass_until(due_until_);
  for (int turn = 0; subscription_ && sink_->is_open(); ++turn) {
    if (turn == 2) return pump_poster()();
    if (sink_->congested()) return sink_->when_writable(while_open([this] { pump(); }));
    awaits_client_ = unconfirmed_.exceeds(sink_->work_window()) || is_held();
    if (awaits_client_) return;
    Reader& reader = Reader::of(subscription_);
    const std::size_t room = recalled_ ? SIZE_MAX : window_room();
    if (taken_.empty())
      taken_ =
          reader.take_runs(std::min(session_.limits_.turn_bytes, room), pump_poster(), UINT64_MAX);
    flushing_ &= !taken_.empty();
    if (!pass_taken(reader)) return;
  }
}

// What is queued when the daemon stops would be lost, unless a log has it.
bool Feed::is_held() const {
  return window_room() == 0 && (!recalled_ || subscription_.mode() == GroupMode::durable);
}

std::size_t Feed::window_room() const {
  const std::size_t window = sink_->window();
  return window == 0 ? SIZE_MAX : window - std::min(window, sink_->uncredited_bytes);
}

void Feed::credit(std::size_t bytes) {
  sink_->uncredited_bytes -= std::min(sink_->uncredited_bytes, bytes);
  resume();
}

void Feed::note_read(std::int64_t messages) {
  read_ = messages;
  update_unread();
}

// Only a client with a window reports what it has read. Another may at least confirm its work.
void Feed::update_unread() {
  if (!subscription_) return;
  const std::int64_t unread = sent_ - std::clamp(read_, sent_ - INT32_MAX, sent_);
  Reader::of(subscription_)
      .unread_at_client.store(
          sink_->window() != 0 ? static_cast<std::uint64_t>(unread) : unconfirmed_.messages(),
          std::memory_order_relaxed);
}

void Feed::resume() {
  if (std::exchange(awaits_client_, false)) pump_poster()();
}

void Feed::report_losses() {
  if (!subscription_ || !awaits_client_ || !taken_.empty()) return;
  for (const Reader::Delivery& loss : Reader::of(subscription_).take_losses()) deliver(loss);
}

void Feed::pass_until(std::uint64_t number) {
  due_until_ = number;
  if (!subscription_ || checking_ || check_failed_) return;
  if (!taken_.empty() && (!pass_taken(Reader::of(subscription_)) || !subscription_)) return;
  taken_ = Reader::of(subscription_).take_runs(SIZE_MAX, nullptr, number);
  pass_taken(Reader::of(subscription_));
}

// Returns false if there is nothing, or if it has to wait for an access check.
bool Feed::pass_taken(Reader& reader) {
  if (taken_.empty()) return false;
  const std::uint64_t version = reader.access_version();
  if (version != checked_version_ && !session_.client().is_local &&
      !std::holds_alternative<Detached>(taken_.front().event)) {
    check_again(version);
    return false;
  }
  const auto alive = Reader::share(subscription_);  // a delivery may end the subscription
  for (Reader::Delivery& delivery : std::exchange(taken_, {})) {
    const bool is_work = reader.is_work(delivery.event);
    if (is_work && (closed_ || !sink_->is_open())) {
      reader.hand_back({{std::move(delivery)}});
      continue;
    }
    deliver(delivery);
    if (is_work) track_work(reader, std::move(delivery));
  }
  update_unread();
  return true;
}

void Feed::track_work(Reader& reader, Reader::Delivery&& run) {
  if (sink_->work_window() != 0) return unconfirmed_.add(std::move(run));
  reader.finish_jobs(run.count);
  if (const std::uint32_t refused = sink_->take_refused(); refused != 0) {
    UnconfirmedWork::drop_front(run, run.count - refused);
    reader.hand_back({{std::move(run)}});
  }
}

void Feed::confirm(std::uint64_t count, std::span<const std::uint64_t> unfinished,
                   std::uint64_t finished) {
  unconfirmed_.confirm(count, unfinished);
  update_unread();
  // If a hand-back comes with the confirmation, no job must take the free place before it.
  if (const std::uint64_t freed = unconfirmed_.newly_finished(finished);
      subscription_ && freed != 0)
    boost::asio::post(session_.hub().node.get_executor(), [reader = Reader::share(subscription_),
                                                           freed] { reader->finish_jobs(freed); });
  if (outlives_group_ && unconfirmed_.messages() == 0) return close();
  resume();
}

void Feed::withdraw_work() {
  Reader& reader = Reader::of(subscription_);
  for (Reader::Delivery& delivery : std::exchange(taken_, {}))
    (reader.is_work(delivery.event) ? withdrawn_ : taken_).push_back(std::move(delivery));
  std::ranges::move(reader.withdraw_work(), std::back_inserter(withdrawn_));
}

std::vector<Feed::Reader::Delivery> Feed::take_work() {
  withdraw_work();
  std::vector<Reader::Delivery> all = unconfirmed_.take();
  std::ranges::move(std::exchange(withdrawn_, {}), std::back_inserter(all));
  return all;
}

void Feed::hand_back(bool may_keep, bool wants_outcome) {
  if (!subscription_ || outlives_group_ || std::exchange(handing_back_, true)) return;
  expect_no_return();
  withdraw_work();
  // If no other member takes the work, the client also gets what was still queued.
  std::vector<Reader::Delivery> unsent;
  const bool is_checked =
      session_.client().is_local || Reader::of(subscription_).access_version() == checked_version_;
  if (may_keep && is_checked) unsent = withdrawn_;
  if (!unsent.empty()) sends_work_until_ = never;
  std::uint64_t keepable = may_keep ? unconfirmed_.messages() : 0;
  for (const Reader::Delivery& run : unsent) keepable += run.count;
  const auto tell = while_open([this, unsent](const Reader::HandedBack& outcome) {
    handing_back_ = false;
    if (outcome.kept && !unsent.empty()) {
      for (const Reader::Delivery& run : unsent) deliver({run.event, run.count, position_});
      flushing_ = true;
      pump_poster()();
    }
    sink_->on_handed_back(outcome.passed_on, outcome.discarded, outcome.kept);
    if (outcome.kept && !unsent.empty()) return await_sent_work();
    sends_work_until_ = {};
  });
  const auto done = [executor = session_.hub().node.get_executor(),
                     tell](const Reader::HandedBack& outcome) {
    boost::asio::post(executor, [tell, outcome] { tell(outcome); });
  };
  // Reports of earlier losses go ahead of the outcome, after which the client may exit.
  report_losses();
  resume();
  Reader& reader = Reader::of(subscription_);
  // If nobody needs the outcome, the jobs can wait for a replacement as they do after a crash.
  if (may_keep || recalled_ || wants_outcome || !reader.keeps_jobs())
    return reader.hand_back({take_work(), keepable, done});
  reader.hand_back({take_work()});
  done({});
}

// Closing a TCP connection can discard the end of its output, so that gets time to arrive.
void Feed::await_sent_work() {
  constexpr Duration transit_time = std::chrono::seconds(3);
  if (sink_->congested()) return sink_->when_writable(while_open([this] { await_sent_work(); }));
  sends_work_until_ =
      session_.hub().timers.now() + (session_.client().is_local ? Duration() : transit_time);
}

// For a client that confirms nothing, the node hands back what is queued when it stops.
bool Feed::recall_work(bool overdue) {
  if (outlives_group_) unconfirmed_.take();
  if (outlives_group_ || !subscription_ || sink_->work_window() == 0) return false;
  const bool is_first = !std::exchange(recalled_, true);
  if (is_first) {
    withdraw_work();
    flushing_ = awaits_client_ && !is_held();
    resume();
  }
  if (session_.hub().timers.now() < sends_work_until_) return true;
  if (unconfirmed_.messages() == 0 && withdrawn_.empty())
    return !overdue && (handing_back_ || !requests.empty() || flushing_);
  if (is_first) sink_->on_recall();
  if (overdue) hand_back(false, true);
  return !overdue;
}

void Feed::check_again(std::uint64_t version) {
  checking_ = true;
  session_.check(group_, GroupRight::join, options_.token, Freshness::current,
                 while_open([this, version](error_code error) {
                   checking_ = false;
                   if (error == errc::denied) return end(error);
                   check_failed_ = error.failed();
                   if (check_failed_) return;
                   checked_version_ = version;
                   pump();
                 }));
}

void Feed::deliver(const Reader::Delivery& delivery) {
  if (closed_) return;
  position_ = delivery.position;
  if (options_.cursor) sink_->on_mark(delivery.mark);
  if (const auto* run = std::get_if<Message>(&delivery.event)) {
    session_.delivered_ += delivery.count;
    sent_ += delivery.count;
    if (run->request) {
      Message& kept = requests[run->id];
      kept.id = run->id;
      kept.request = run->request;
    }
    if (!run->group.name.empty()) return sink_->on_messages(*run, delivery.count, position_);
    if (sink_->on_mixed_run(*run, delivery.count, position_)) return;
    std::uint32_t later = delivery.count;
    return node::split_mixed_run(*run, delivery.count, [&](const Message& part, auto count) {
      later -= count;
      if (options_.cursor && !closed_) sink_->on_mark(delivery.mark.before(later));
      if (part.epoch != 0 && !part.last) position_ = {part.epoch, part.position + count - 1};
      if (!closed_) sink_->on_messages(part, count, position_);
    });
  }
  if (const auto* ended = std::get_if<RequestEnded>(&delivery.event)) requests.erase(ended->id);
  const auto* detached = std::get_if<Detached>(&delivery.event);
  if (!detached) return sink_->on_notice(delivery.event, position_);
  if (detached->reason != errc::denied || session_.client().is_local) return end(detached->reason);
  // The daemon may have joined with another client's token, which has now been revoked.
  options_.resume_after = position_;
  if (options_.cursor) options_.cursor->clear();
  due_until_ = 0;
  subscription_ = {};
  start();
}

void Feed::end(error_code reason) {
  if (outlives_group_) return;
  // The client goes on with what it has been sent. What it then leaves undone is counted.
  outlives_group_ = reason == errc::no_such_group && unconfirmed_.messages() != 0;
  // A reader that has lost its consumer stays known too, so that its commits are refused.
  const bool keeps_consumer = (!reason || error_cause(reason) == ErrorCause::consumer_in_use) &&
                              subscription_ && Reader::of(subscription_).commits_late;
  if (!outlives_group_ && !keeps_consumer) {
    unconfirmed_.take();
    close();
  }
  if (started_)
    sink_->on_notice(Detached{reason}, position_);
  else
    sink_->on_started(reason, {});
}

bool Feed::cancel() {
  started_ ? close() : end(errc::cancelled);
  return started_;
}

// A client that leaves a stopping daemon is on its way to another.
void Feed::expect_no_return() {
  if (subscription_ && !session_.hub().stopping) Reader::of(subscription_).returns = false;
}

// A local connection ends only with its process. A remote one may have been cut.
void Feed::disconnect() {
  if (session_.client().is_local || !options_.cursor) expect_no_return();
  remove();
}

void Feed::close() {
  expect_no_return();
  remove();
}

void Feed::remove() {
  closed_ = true;
  if (subscription_) Reader::of(subscription_).hand_back({take_work()});
  subscription_ = {};
  cancel_->emit(boost::asio::cancellation_type::terminal);
  if (tag_ != 0) session_.merger_->remove(tag_);
  session_.feeds_.erase(id_);
}

}  // namespace canopy::clients
