// Tells an overloaded ring from a failed peer. A peer that has failed never answers, but in an
// overloaded ring the answers of many peers come late, and so do this node's timers. No I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <forward_list>
#include <iterator>

#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::pastry {

class OverloadSense {
 public:
  // Late answers from several different peers within a short window count as an overload.
  void note_late_answer(PeerRef from, MonoTime now) {
    late_.remove_if(
        [=](const auto& one) { return one.first == from || one.second + window < now; });
    late_.emplace_front(from, now);
    if (std::ranges::distance(late_) < late_peers_min) return;
    late_.clear();
    note_overload(now);
  }
  void note_overload(MonoTime now) noexcept { until_ = now + duration; }
  bool is_overloaded(MonoTime now) const noexcept {
    return now < until_ || queueing_delay(now) != Duration::zero();
  }

  // An answer or a timer has come this late.
  void note_delay(Duration delay, MonoTime now) noexcept {
    if (delay < delay_min) return;
    if (now > delayed_at_ + duration && queueing_delay(now) == Duration::zero()) {
      delayed_since_ = now;
      delay_ = {};
    }
    delayed_at_ = now;
    delay_ = std::clamp(delay, delay_, delay_max);
  }
  // The longest of the delays, if they have lasted, and otherwise zero. A pause or an outage delays
  // many answers too, but they all come at its end. The result outlasts the delays, because peers
  // that wait longer ask less, and so see fewer of them.
  Duration queueing_delay(MonoTime now) const noexcept {
    const bool has_lasted = delayed_at_ >= delayed_since_ + lasting_time_min;
    return has_lasted && now < delayed_at_ + delays_remembered * delay_ ? delay_ : Duration::zero();
  }

 private:
  static constexpr int late_peers_min = 3;
  static constexpr Duration window = std::chrono::seconds(2);
  static constexpr Duration duration = std::chrono::seconds(8);
  static constexpr Duration delay_min = std::chrono::milliseconds(500);
  static constexpr Duration delay_max = std::chrono::seconds(2);
  static constexpr Duration lasting_time_min = std::chrono::seconds(3);
  static constexpr int delays_remembered = 15;

  // The latest late answer of each peer. The handles are only compared, and never looked up.
  std::forward_list<std::pair<PeerRef, MonoTime>> late_;
  MonoTime until_ = MonoTime::min();
  // The first and the latest delay of the current series, and the longest one.
  MonoTime delayed_since_ = MonoTime::min();
  MonoTime delayed_at_ = MonoTime::min();
  Duration delay_{};
};

}  // namespace canopy::pastry
