// Finds the receivers that are *late*: much slower than the others that a peer sends to. Trees,
// direct paths and channels stop waiting for a late receiver whose subscribers all have `--flow
// drop`.
//
// The rule is relative because equal delays come from the sender's own link, and passing over its
// receivers would then help nobody. No I/O and no clock.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/time.hpp"

namespace canopy::scribe {

// Measures a receiver's delay. It times one item from its sending to its confirmation, and then the
// newest item that is outstanding, because the first item of a burst alone would make a receiver
// seem quick. The caller numbers the items with positions that only grow.
class DelayProbe {
 public:
  void sent(std::uint64_t position, MonoTime now) noexcept {
    newest_ = {position, now};
    if (!is_waiting()) timed_ = newest_;
  }

  void confirmed(std::uint64_t position, MonoTime now) noexcept {
    if (!is_waiting() || position < timed_.position) return;
    latest_ = now - timed_.sent_at;
    timed_ = position < newest_.position ? newest_ : Item{};
  }

  bool is_waiting() const noexcept { return timed_.sent_at != never; }
  // The age of the item that is being timed.
  Duration waited(MonoTime now) const noexcept {
    return is_waiting() ? now - timed_.sent_at : Duration::zero();
  }
  // The latest measurement, or the present wait if that is longer.
  Duration delay(MonoTime now) const noexcept { return std::max(latest_, waited(now)); }

 private:
  struct Item {
    std::uint64_t position = 0;
    MonoTime sent_at = never;
  };

  Item timed_;
  Item newest_;
  Duration latest_{};
};

// The delays of a sender's receivers at one moment. Those on its own machine use no link, so they
// are compared only with each other.
class ReceiverPace {
 public:
  static constexpr Duration grace = std::chrono::milliseconds(100);
  static constexpr int factor = 4;

  explicit ReceiverPace(MonoTime now) noexcept : now_(now) {}

  void add(const DelayProbe& probe, bool remote) noexcept {
    const Duration delay = probe.delay(now_);
    if (delay == Duration::zero()) return;  // The receiver has not been measured yet.
    Quickest& quickest = remote ? remote_ : local_;
    quickest.second = std::min(quickest.second, std::max(quickest.first, delay));
    quickest.first = std::min(quickest.first, delay);
  }

  // Compares the receiver with the quickest other one. The receiver must have been added.
  bool is_late(const DelayProbe& probe, bool remote, Duration round_trip) const noexcept {
    const Quickest& quickest = remote ? remote_ : local_;
    const Duration other = probe.delay(now_) == quickest.first ? quickest.second : quickest.first;
    const Duration usual = other == Duration::max() ? Duration::zero() : other;
    return probe.waited(now_) > grace + factor * (usual + round_trip);
  }

 private:
  // The two shortest delays. The quickest receiver is itself compared with the second.
  struct Quickest {
    Duration first = Duration::max();
    Duration second = Duration::max();
  };

  MonoTime now_;
  Quickest remote_;
  Quickest local_;
};

}  // namespace canopy::scribe
