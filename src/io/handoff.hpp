// Carries a result from any thread to the thread of a mailbox.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "io/mailbox.hpp"

namespace canopy::node {

// A callback that another thread completes. It always runs, and is destroyed, on the thread of the
// mailbox. If it is never completed, it runs with the fallback value.
template <class Value>
class Handoff {
 public:
  Handoff(std::shared_ptr<Mailbox> inbox, std::function<void(Value)> callback, Value fallback)
      : inbox_(std::move(inbox)), callback_(std::move(callback)), fallback_(std::move(fallback)) {}
  Handoff(Handoff&& other) noexcept
      : inbox_(std::move(other.inbox_)),
        callback_(std::exchange(other.callback_, nullptr)),
        fallback_(std::move(other.fallback_)) {}
  ~Handoff() { (*this)(std::move(fallback_)); }

  void operator()(Value value) {
    if (!callback_) return;
    inbox_->post_always([callback = std::exchange(callback_, nullptr),
                         value = std::move(value)]() mutable { callback(std::move(value)); });
  }

 private:
  std::shared_ptr<Mailbox> inbox_;
  std::function<void(Value)> callback_;
  Value fallback_;
};

}  // namespace canopy::node
