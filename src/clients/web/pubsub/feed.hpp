// One subscription of an HTTP client. It takes events only as fast as the connection sends them, so
// the subscription's queue and flow policy decide what happens to a slow client. It checks the
// client's right to join at the start, and again whenever the access list changes.
//
// Destroying a Feed ends the subscription. Used on the node's executor only.
#pragma once

#include <memory>

#include "base/fifo.hpp"
#include "clients/web/pubsub/hub.hpp"
#include "io/http/connection.hpp"
#include "overlay/node/subscriptions/subscription_state.hpp"

namespace canopy::web {

// The limit of the queues of one connection's subscriptions together.
inline constexpr std::size_t subscriber_queue_bytes_max = std::size_t{32} << 20;
inline constexpr auto heartbeat_interval = std::chrono::seconds(15);

class Feed : public std::enable_shared_from_this<Feed> {
 public:
  Feed(Hub& hub, std::shared_ptr<Connection> connection, GroupName group, JoinOptions options);
  virtual ~Feed() = default;

  void start();
  // Repeats an access check that failed because the group's root was unavailable.
  void retry();

 protected:
  // Called once. Events follow unless there is an error.
  virtual void on_started(error_code error) = 0;
  virtual void on_messages(const Message& run, std::uint32_t count) = 0;
  // Any other event. Detached is the last.
  virtual void on_notice(const Event& event) = 0;

  Hub& hub() const noexcept { return hub_; }
  Connection& connection() const noexcept { return *connection_; }
  const Subscription& subscription() const noexcept { return subscription_; }

 private:
  using State = detail::SubscriptionState;

  void join();
  void joined(error_code error, Subscription subscription);
  void pump();
  bool take_events();
  void check_again(std::uint64_t version);
  void deliver(const State::Delivery& delivery);
  void end(error_code reason);

  // Wraps a callback so that it is skipped once this feed is destroyed or its connection has ended.
  template <class Function>
  auto while_alive(Function function) {
    return [weak = weak_from_this(), function](auto&&... arguments) {
      if (const auto self = weak.lock(); self && self->connection_->is_open())
        function(std::forward<decltype(arguments)>(arguments)...);
    };
  }

  Hub& hub_;
  const std::shared_ptr<Connection> connection_;
  const GroupName group_;
  JoinOptions options_;
  Subscription subscription_;
  Fifo<State::Delivery> taken_;
  std::uint64_t checked_version_ = 0;
  bool resumes_pattern_ = false;
  bool started_ = false;
  bool check_failed_ = false;
};

}  // namespace canopy::web
