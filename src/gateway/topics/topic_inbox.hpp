// Carries work from any thread to the thread of the topics. Thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>

namespace canopy::node {

class TopicInbox {
 public:
  explicit TopicInbox(boost::asio::io_context& loop) : loop_(&loop) {}

  // Drops the task once the inbox is closed.
  void post(std::function<void()> task) {
    const std::lock_guard lock(mutex_);
    if (loop_ != nullptr) boost::asio::post(*loop_, std::move(task));
  }

  void close() {
    const std::lock_guard lock(mutex_);
    loop_ = nullptr;
  }

 private:
  std::mutex mutex_;
  boost::asio::io_context* loop_;
};

// A callback that another thread completes. It always runs, and is destroyed, on the thread of the
// topics. If it is never completed, it runs with the fallback value.
template <class Value>
class Handoff {
 public:
  Handoff(std::shared_ptr<TopicInbox> inbox, std::function<void(Value)> callback, Value fallback)
      : inbox_(std::move(inbox)), callback_(std::move(callback)), fallback_(std::move(fallback)) {}
  ~Handoff() { complete(std::move(fallback_)); }
  Handoff(const Handoff&) = delete;
  Handoff& operator=(const Handoff&) = delete;

  void complete(Value value) {
    if (!callback_) return;
    inbox_->post([callback = std::exchange(callback_, nullptr),
                  value = std::move(value)]() mutable { callback(std::move(value)); });
  }

 private:
  const std::shared_ptr<TopicInbox> inbox_;
  std::function<void(Value)> callback_;
  Value fallback_;
};

}  // namespace canopy::node
