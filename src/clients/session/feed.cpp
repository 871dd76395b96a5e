#include "clients/session/feed.hpp"

#include <utility>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/post.hpp>

#include "overlay/node/subscriptions/message_run.hpp"

namespace canopy::clients {

Feed::Feed(Session& session, std::string id, GroupName group, JoinOptions options,
           std::shared_ptr<Sink> sink)
    : session_(session),
      id_(std::move(id)),
      group_(std::move(group)),
      options_(std::move(options)),
      sink_(std::move(sink)) {
  if (!(options_.pattern || options_.direct || !options_.queue_group.empty()) ||
      session.client().is_local)
    return;
  options_.token_only = true;
  resumes_pattern_ = std::exchange(options_.resume_after, std::nullopt).has_value();
}

void Feed::start() {
  review_rights();
  if (closed_) return;
  // The node checks the token for each matching group.
  if (options_.pattern || options_.direct) return join();
  session_.check(group_, GroupRight::join, options_.token, Freshness::current,
                 while_open([this](error_code error) { error ? end(error) : join(); }));
}

void Feed::join() {
  const auto done = while_open([this, signal = cancel_](error_code error, Subscription made) {
    joined(error, std::move(made));
  });
  session_.hub().node.async_join(group_, options_,
                                 boost::asio::bind_cancellation_slot(cancel_->slot(), done));
}

void Feed::joined(error_code error, Subscription subscription) {
  if (error) return end(error);
  subscription_ = std::move(subscription);
  position_ = subscription_.position();
  if (!std::exchange(started_, true)) sink_->on_started({}, subscription_);
  if (resumes_pattern_) sink_->on_notice(Lost{0, true, LossCause::not_subscribed}, position_);
  if (draining_) subscription_.drain();
  pump();
}

void Feed::drain() {
  draining_ = true;
  subscription_.drain();
}

void Feed::review_rights() {
  if (!session_.client().may_subscribe(group_, options_.pattern)) end(errc::denied);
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
  for (int turn = 0; subscription_ && sink_->is_open(); ++turn) {
    if (turn == 2) return pump_poster()();
    if (sink_->congested()) return sink_->when_writable(while_open([this] { pump(); }));
    State& state = State::of(subscription_);
    if (taken_.empty()) taken_ = state.take_runs(session_.limits_.turn_bytes, pump_poster());
    if (taken_.empty()) return;
    const std::uint64_t version = state.access_version();
    if (version != checked_version_ && !session_.client().is_local &&
        !std::holds_alternative<Detached>(taken_.front().event))
      return check_again(version);
    for (const State::Delivery& delivery : std::exchange(taken_, {})) deliver(delivery);
  }
}

void Feed::check_again(std::uint64_t version) {
  session_.check(group_, GroupRight::join, options_.token, Freshness::current,
                 while_open([this, version](error_code error) {
                   if (error == errc::denied) return end(error);
                   check_failed_ = error.failed();
                   if (check_failed_) return;
                   checked_version_ = version;
                   pump();
                 }));
}

void Feed::deliver(const State::Delivery& delivery) {
  if (closed_) return;
  position_ = delivery.position;
  if (const auto* run = std::get_if<Message>(&delivery.event)) {
    session_.delivered_ += delivery.count;
    if (run->request) {
      Message& kept = requests[run->id];
      kept.id = run->id;
      kept.request = run->request;
    }
    if (!run->group.name.empty()) return sink_->on_messages(*run, delivery.count, position_);
    if (sink_->on_mixed_run(*run, delivery.count, position_)) return;
    return node::split_mixed_run(*run, delivery.count, [this](const Message& part, auto count) {
      if (part.epoch != 0) position_ = {part.epoch, part.position + count - 1};
      if (!closed_) sink_->on_messages(part, count, position_);
    });
  }
  if (const auto* ended = std::get_if<RequestEnded>(&delivery.event)) requests.erase(ended->id);
  const auto* detached = std::get_if<Detached>(&delivery.event);
  if (!detached) return sink_->on_notice(delivery.event, position_);
  if (detached->reason != errc::denied || session_.client().is_local) return end(detached->reason);
  // The daemon may have joined with another client's token, which has now been revoked.
  options_.resume_after = position_;
  subscription_ = {};
  start();
}

void Feed::end(error_code reason) {
  close();
  if (started_)
    sink_->on_notice(Detached{reason}, position_);
  else
    sink_->on_started(reason, {});
}

bool Feed::cancel() {
  started_ ? close() : end(errc::cancelled);
  return started_;
}

void Feed::close() {
  closed_ = true;
  subscription_ = {};
  cancel_->emit(boost::asio::cancellation_type::terminal);
  session_.feeds_.erase(id_);
}

}  // namespace canopy::clients
