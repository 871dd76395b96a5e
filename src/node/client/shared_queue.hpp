// A subscription's queue for a subscriber on another thread. Thread-safe.
#pragma once

#include "io/operation.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/peer/subscriptions/subscription_state.hpp"

namespace canopy::node {

class SharedQueue : public detail::SubscriptionState {
 public:
  // Every receive of this queue must have this type.
  using AsyncReceive = Operation<std::vector<Event>>;

  SharedQueue(boost::asio::any_io_executor executor, GroupName group, JoinOptions options)
      : SubscriptionState(std::move(group), std::move(options)), executor_(std::move(executor)) {}

  const boost::asio::any_io_executor& executor() const noexcept { return executor_; }
  void lock() override { mutex_.lock(); }
  void unlock() override { mutex_.unlock(); }

 private:
  struct RunResult {
    std::shared_ptr<AsyncReceive> operation;
    Message run;
    std::uint32_t count = 1;
    const void* queue = nullptr;  // may dangle

    auto operator()() { return std::tuple(events_of(std::move(run), count)); }
    // The handler usually starts the next receive, which uses both ends of the queue object.
    void prefetch() const noexcept {
      constexpr std::size_t counts_bytes = 16;  // that make_shared puts before an object
      constexpr std::size_t tail_bytes = 384;
      const auto* bytes = static_cast<const char*>(queue);
      prefetch_target(operation, 1);
      prefetch_objects(*operation);
      prefetch_bytes(bytes - counts_bytes, 3 * counts_bytes);
      prefetch_bytes(run.payload.view().data(), 1);
      prefetch_bytes(bytes + sizeof(SharedQueue) - tail_bytes, tail_bytes);
    }
  };

  // The messages are built on the subscriber's thread, which then finds them in its cache.
  // That thread also frees the operation, and reuses its memory for the next one.
  void finish_with_run(Receive& operation, Message&& run, std::uint32_t count) override {
    auto& receive = static_cast<AsyncReceive&>(operation);
    receive.finish_with({}, RunResult{receive.shared_from_this(), std::move(run), count, this});
  }

  std::mutex mutex_;
  const boost::asio::any_io_executor executor_;
};

}  // namespace canopy::node
