// Work that grows with the number of groups, done in slices so that heartbeats and clients are
// served in between. The first slice runs at once, so a node with few groups never defers anything.
// Later steps must check that their item still needs the work. No I/O. Not thread-safe.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include "base/time.hpp"

namespace canopy::scribe {

// The groups that one part of a node handles in one turn of the event loop.
inline constexpr std::size_t slice_items_max = 256;

class Chores {
 public:
  // The pause between slices lets the peers that get a slice's messages keep up.
  static constexpr Duration pause = std::chrono::milliseconds(2);

  // Calls `step` for each item: for the first slice now, and for the others from tick().
  template <class Item, class Step>
  void start(std::vector<Item> items, Step step, MonoTime now) {
    auto slice = [items = std::move(items), step = std::move(step),
                  next = std::size_t{0}]() mutable {
      const std::size_t end = std::min(next + slice_items_max, items.size());
      for (; next < end; ++next) step(items[next]);
      return next < items.size();
    };
    if (!slice()) return;
    unfinished_.emplace_back(std::move(slice));
    due_ = std::min(due_, now + pause);
  }

  // Runs one slice. Chores take turns.
  void tick(MonoTime now) {
    if (now < due_) return;
    Slice slice = std::move(unfinished_.front());
    unfinished_.erase(unfinished_.begin());
    if (slice()) unfinished_.push_back(std::move(slice));
    due_ = unfinished_.empty() ? never : now + pause;
  }

  MonoTime next_deadline() const noexcept { return due_; }

 private:
  using Slice = std::function<bool()>;  // It returns whether items remain.

  std::vector<Slice> unfinished_;
  MonoTime due_ = never;
};

}  // namespace canopy::scribe
