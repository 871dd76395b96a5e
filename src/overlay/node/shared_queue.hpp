// A subscription's queue for a subscriber on another thread. Thread-safe.
#pragma once

#include "io/operation.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/peer/subscriptions/subscription_state.hpp"

namespace canopy::node {

class SharedQueue final : public detail::SubscriptionState {
 public:
  // Every receive of this queue must have this type.
  using AsyncReceive = Operation<std::vector<Event>>;

  SharedQueue(boost::asio::any_io_executor executor, GroupName group, JoinOptions options)
      : SubscriptionState(std::move(group), std::move(options)), executor_(std::move(executor)) {}

  const boost::asio::any_io_executor& executor() const noexcept { return executor_; }

 private:
  void lock() override { mutex_.lock(); }
  void unlock() override { mutex_.unlock(); }
  // The messages are built on the subscriber's thread, which then finds them in its cache.
  // That thread also frees the operation, and reuses its memory for the next one.
  void finish_with_run(Receive& operation, Message&& run, std::uint32_t count) override {
    auto& receive = static_cast<AsyncReceive&>(operation);
    receive.finish_with({},
                        [kept = receive.shared_from_this(), run = std::move(run), count]() mutable {
                          return std::tuple(events_of(std::move(run), count));
                        });
  }

  const boost::asio::any_io_executor executor_;
  std::mutex mutex_;
};

}  // namespace canopy::node
