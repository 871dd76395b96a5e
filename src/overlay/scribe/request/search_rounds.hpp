// Decides when an AnycastLine renews its knowledge of the members.
//
// A round has one search for each member that takes turns. Between rounds, messages go to the known
// members without a search. A round holds the line up, so rounds are far apart compared with the
// duration of a search.
//
// A slow search is released: its message goes to a known member, and the search goes on without
// it. Rounds pause until every released search has been answered or forgotten.
//
// No I/O and no clock. Not thread-safe.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <set>

#include "base/time.hpp"

namespace canopy::scribe {

class SearchRounds {
 public:
  static constexpr std::uint32_t sharers_max = 64;

  // The first round is open from the start.
  explicit SearchRounds(MonoTime now) : next_round_at_(now) {}

  // The number of members that take turns, which is the number of searches in a round.
  std::uint32_t sharers() const noexcept { return sharers_; }
  // How long the latest search took to bring an invitation.
  Duration search_time() const noexcept { return search_time_; }
  // The time from the latest search or invitation to the next round.
  Duration interval() const {
    using namespace std::chrono_literals;
    const Duration longest = std::clamp<Duration>(16 * search_time_, 2s, 10s);
    return std::clamp<Duration>(32 * search_time_, 20ms, longest);
  }
  MonoTime next_round_at() const noexcept { return next_round_at_; }

  // Whether the current round wants a further search now.
  bool is_open() const { return searched_ < sharers_ && released_.empty(); }
  bool is_next_due(MonoTime now) const {
    return searched_ >= sharers_ && now >= next_round_at_ && released_.empty();
  }
  void begin_round() { searched_ = 0; }
  void end_round() { searched_ = sharers_; }
  // False if the latest search was released or met a tree under repair. It then does not show that
  // the members which it has not found are gone.
  bool is_conclusive() const noexcept { return conclusive_; }

  void note_search(MonoTime now) {
    searched_ = std::min(searched_ + 1, sharers_max);
    next_round_at_ = now + interval();
  }

  // A member has answered the search. `launched` is empty if the search has been released, or if
  // it is not known which of its launches was answered.
  void note_invitation(std::uint64_t sequence, std::uint32_t sharer_count,
                       std::optional<MonoTime> launched, MonoTime now) {
    const bool was_released = released_.erase(sequence) != 0;
    if (was_released) {
      search_time_ = now - released_launch_;
    } else if (launched) {
      search_time_ = now - *launched;
    }
    next_round_at_ = now + interval();
    sharers_ = std::clamp(sharer_count, 1U, sharers_max);
    conclusive_ = true;
  }

  // The search has ended without an invitation.
  void note_reply(std::uint64_t sequence, bool under_repair) {
    released_.erase(sequence);
    conclusive_ = !under_repair;
  }

  void release(std::uint64_t sequence, MonoTime launched) {
    released_.insert(sequence);
    released_launch_ = launched;
    conclusive_ = false;
  }
  bool is_released(std::uint64_t sequence) const { return released_.contains(sequence); }
  // A released search is never repeated, so a lost one must not stop the rounds for ever.
  void expire_released(MonoTime now, Duration timeout) {
    if (now >= released_launch_ + timeout) released_.clear();
  }

 private:
  std::uint32_t sharers_ = 1;
  std::uint32_t searched_ = 0;  // The searches since the current round began.
  Duration search_time_{};
  MonoTime next_round_at_;
  std::set<std::uint64_t> released_;  // The sequence numbers of the released searches.
  MonoTime released_launch_{};        // When the one that was released last had been launched.
  bool conclusive_ = true;
};

}  // namespace canopy::scribe
