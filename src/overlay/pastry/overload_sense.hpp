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

  // An answer has come this late. For a timer, `from` is this node.
  //
  // A pause or an outage delays answers too, but the next question is then answered at once. A peer
  // has a queue only if that answer is late as well.
  void note_delay(PeerRef from, Duration delay, MonoTime now) {
    const bool is_late = delay >= delay_min;
    const MonoTime asked_at = now - delay;
    delayed_.remove_if([=](const auto& one) {
      return (one.first == from && !is_late) || one.second + duration < now;
    });
    if (!is_late) return;
    const auto earlier = std::ranges::find(delayed_, from, &Answer::first);
    const bool is_late_again = earlier != delayed_.end() && earlier->second <= asked_at;
    if (earlier == delayed_.end()) delayed_.emplace_front(from, now);
    const Duration known = queueing_delay(now);
    if (!is_late_again && known == Duration::zero()) return;
    queueing_delay_ = std::clamp(delay, known, delay_max);
    queued_until_ = now + delays_remembered * queueing_delay_;
  }
  // The longest delay since a peer was found to have a queue, or zero. It outlasts the delays,
  // because peers that wait longer ask less, and so see fewer of them.
  Duration queueing_delay(MonoTime now) const noexcept {
    return now < queued_until_ ? queueing_delay_ : Duration::zero();
  }

 private:
  using Answer = std::pair<PeerRef, MonoTime>;

  static constexpr int late_peers_min = 3;
  static constexpr Duration window = std::chrono::seconds(2);
  static constexpr Duration duration = std::chrono::seconds(8);
  static constexpr Duration delay_min = std::chrono::milliseconds(500);
  static constexpr Duration delay_max = std::chrono::seconds(2);
  static constexpr int delays_remembered = 15;

  // The latest late answer of each peer. The handles are only compared, and never looked up.
  std::forward_list<Answer> late_;
  MonoTime until_ = MonoTime::min();
  // The first answer of each peer that was late by `delay_min`, unless a prompt one has followed.
  std::forward_list<Answer> delayed_;
  Duration queueing_delay_{};
  MonoTime queued_until_ = MonoTime::min();
};

}  // namespace canopy::pastry
