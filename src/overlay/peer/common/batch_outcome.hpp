// How a publisher learns what has become of a batch. A batch may complete in several parts, each of
// which is reported to its observer on the overlay's thread.
#pragma once

#include <functional>
#include <memory>

#include <canopy/error.hpp>
#include <canopy/publish.hpp>

namespace canopy::node {

// Whether no subscriber has got the message yet, although it has been accepted.
inline bool has_reached_nobody(const PublishResult& result) noexcept {
  return result.no_subscribers || result.out_of_reach;
}

// The outcome of `count` messages of a batch from index `offset`. `first` describes the first of
// them; the others have consecutive ids and positions.
struct BatchOutcome {
  std::uint32_t offset = 0;
  std::uint32_t count = 0;
  boost::system::error_code error = {};
  PublishResult first = {};
  // Stands for `first.root` until the observer calls fill_root(). The observer can thus make that
  // copy on the thread that will free it.
  std::shared_ptr<const PeerInfo> root = nullptr;

  void fill_root() {
    if (root) first.root = *root;
    root = nullptr;
  }
};

using BatchCompletion = std::function<void(BatchOutcome)>;

// Gets each part of a batch's outcome, and one with a count of 0 while it waits for flow control.
class BatchObserver {
 public:
  virtual ~BatchObserver() = default;
  virtual void report(BatchOutcome&& outcome) = 0;
  // Call it before each sending. Returns how many of these messages come before the first that was
  // cancelled. Those can no longer be withdrawn.
  virtual std::uint32_t commit(std::uint32_t /*offset*/, std::uint32_t count) { return count; }
  // A client's daemon has gone without an outcome for these messages. They may have been delivered,
  // even if the outcome of a later attempt is a refusal.
  virtual void on_unconfirmed(std::uint32_t /*offset*/, std::uint32_t /*count*/) {}
  // Whether all of its messages were cancelled.
  virtual bool is_cancelled() const { return false; }
};
using BatchObserverRef = std::shared_ptr<BatchObserver>;

// An observer that passes each part to a function, and never cancels.
struct CallingObserver final : BatchObserver {
  explicit CallingObserver(BatchCompletion given) : done(std::move(given)) {}
  void report(BatchOutcome&& outcome) override {
    outcome.fill_root();
    done(std::move(outcome));
  }
  BatchCompletion done;
};

}  // namespace canopy::node
