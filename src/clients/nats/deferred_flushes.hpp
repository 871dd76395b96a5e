// The flushes of a NATS client that have taken long, so that its later commands no longer wait for
// them. Each ends a *period* of the client's publishes. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>

namespace canopy::clients::nats {

class DeferredFlushes {
 public:
  // The period of new publishes.
  std::uint64_t period() const noexcept { return first_ + flushes_.size(); }
  bool empty() const noexcept { return flushes_.empty(); }
  bool is_full() const noexcept { return flushes_.size() >= flushes_max; }
  // Of the unacknowledged publishes of earlier periods.
  std::size_t cost() const noexcept { return cost_; }

  // Ends the period, which has this cost outstanding.
  void add(std::size_t cost, std::size_t pongs) {
    flushes_.push_back({cost, pongs});
    cost_ += cost;
  }
  void complete(std::uint64_t period, std::size_t cost) noexcept {
    if (period < first_ || period >= this->period()) return;
    flushes_[period - first_].cost -= cost;
    cost_ -= cost;
  }
  // Takes the PONGs of the flushes that cover this period, for a later flush.
  std::size_t take_pongs_from(std::uint64_t period) noexcept {
    std::size_t pongs = 0;
    for (; period < this->period(); ++period)
      pongs += std::exchange(flushes_[period - first_].pongs, 0);
    return pongs;
  }

  bool is_due() const noexcept { return !flushes_.empty() && flushes_.front().cost == 0; }
  std::size_t due_pongs() const noexcept { return flushes_.front().pongs; }
  void pop() {
    flushes_.pop_front();
    ++first_;
  }

 private:
  static constexpr std::size_t flushes_max = 1024;

  struct Flush {
    std::size_t cost = 0;
    std::size_t pongs = 0;
  };

  std::deque<Flush> flushes_;
  std::uint64_t first_ = 0;
  std::size_t cost_ = 0;
};

}  // namespace canopy::clients::nats
