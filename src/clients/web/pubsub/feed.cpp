#include "clients/web/pubsub/feed.hpp"

#include <utility>

#include <boost/asio/post.hpp>

namespace canopy::web {

Feed::Feed(Hub& hub, std::shared_ptr<Connection> connection, GroupName group, JoinOptions options)
    : hub_(hub),
      connection_(std::move(connection)),
      group_(std::move(group)),
      options_(std::move(options)) {
  options_.queue_bytes_max = subscriber_queue_bytes_max;
  if (options_.name.empty()) options_.name = "HTTP client " + connection_->client_address();
  if (!options_.pattern) return;
  options_.token_only = true;
  resumes_pattern_ = std::exchange(options_.resume_after, std::nullopt).has_value();
}

void Feed::start() {
  if (options_.pattern) return join();  // the node checks the token for each matching group
  hub_.access.check(group_, GroupRight::join, options_.token, Freshness::current,
                    while_alive([this](error_code error) { error ? end(error) : join(); }));
}

void Feed::join() {
  hub_.node.async_join(group_, options_, while_alive([this](error_code error, Subscription made) {
                         joined(error, std::move(made));
                       }));
}

void Feed::joined(error_code error, Subscription subscription) {
  if (error) return end(error);
  subscription_ = std::move(subscription);
  if (!std::exchange(started_, true)) on_started({});
  if (resumes_pattern_) on_notice(Lost{0, true, LossCause::not_subscribed});
  pump();
}

void Feed::retry() {
  if (std::exchange(check_failed_, false)) pump();
}

void Feed::pump() {
  while (subscription_ && connection_->is_open()) {
    if (connection_->congested())
      return connection_->when_writable(while_alive([this] { pump(); }));
    if (taken_.empty() && !take_events()) return;
    const std::uint64_t version = State::of(subscription_).access_version();
    if (version != checked_version_ && !std::holds_alternative<Detached>(taken_.front().event))
      return check_again(version);
    deliver(taken_.pop());
  }
}

// Takes one run at a time, so that the subscription's position is that of the run's last message.
bool Feed::take_events() {
  auto wake = [executor = connection_->executor(), resume = while_alive([this] { pump(); })] {
    boost::asio::post(executor, resume);
  };
  for (State::Delivery& delivery : State::of(subscription_).take_runs(1, std::move(wake)))
    taken_.push(std::move(delivery));
  return !taken_.empty();
}

void Feed::check_again(std::uint64_t version) {
  hub_.access.check(group_, GroupRight::join, options_.token, Freshness::current,
                    while_alive([this, version](error_code error) {
                      if (error == errc::denied) return end(error);
                      check_failed_ = error.failed();
                      if (check_failed_) return;
                      checked_version_ = version;
                      pump();
                    }));
}

void Feed::deliver(const State::Delivery& delivery) {
  if (const auto* run = std::get_if<Message>(&delivery.event)) {
    hub_.traffic.delivered += delivery.count;
    return on_messages(*run, delivery.count);
  }
  const auto* detached = std::get_if<Detached>(&delivery.event);
  if (!detached) return on_notice(delivery.event);
  if (detached->reason != errc::denied) return end(detached->reason);
  // The daemon may have joined with another client's token, which has now been revoked.
  options_.resume_after = subscription_.position();
  subscription_ = {};
  start();
}

void Feed::end(error_code reason) {
  subscription_ = {};
  if (started_)
    on_notice(Detached{reason});
  else
    on_started(reason);
}

}  // namespace canopy::web
