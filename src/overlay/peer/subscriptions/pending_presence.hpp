// The Presence event that a subscriber has not taken yet. Later ones are merged into it, so they
// take no room in the queue and are never dropped. Not thread-safe.
#pragma once

#include <memory>
#include <utility>

#include <canopy/message.hpp>

#include "overlay/peer/subscriptions/presence_merge.hpp"

namespace canopy::detail {

class PendingPresence {
 public:
  bool empty() const noexcept { return event_ == nullptr; }

  void add(Presence presence) {
    if (event_) {
      node::merge(*event_, presence);
    } else {
      event_ = std::make_unique<Presence>(std::move(presence));
    }
    // The first event has only the number of members, because there is no earlier one that its
    // lists of changes could refer to.
    if (!has_taken_first_) *event_ = {event_->members, event_->complete, {}, {}, 0, 0};
  }
  // There must be an event.
  Presence take() {
    has_taken_first_ = true;
    const std::unique_ptr<Presence> taken = std::move(event_);
    return std::move(*taken);
  }
  void clear() noexcept { event_.reset(); }

 private:
  std::unique_ptr<Presence> event_;
  bool has_taken_first_ = false;
};

}  // namespace canopy::detail
