// Tells an overloaded ring from a failed peer. A peer that has failed never answers, but in an
// overloaded ring the answers of many peers come late, and so do this node's timers. No I/O.
#pragma once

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
  bool is_overloaded(MonoTime now) const noexcept { return now < until_; }

 private:
  static constexpr int late_peers_min = 3;
  static constexpr Duration window = std::chrono::seconds(2);
  static constexpr Duration duration = std::chrono::seconds(8);

  // The latest late answer of each peer. The handles are only compared, and never looked up.
  std::forward_list<std::pair<PeerRef, MonoTime>> late_;
  MonoTime until_ = MonoTime::min();
};

}  // namespace canopy::pastry
