// Tells an overloaded ring from a failed peer. A peer that has failed never answers, but in an
// overloaded ring the answers of many peers come after their timeouts. No I/O.
#pragma once

#include <chrono>
#include <map>

#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::pastry {

class OverloadSense {
 public:
  void note_late_answer(PeerRef from, MonoTime now) {
    std::erase_if(late_, [now](const auto& one) { return one.second + window < now; });
    late_[from] = now;
    if (late_.size() < late_peers_min) return;
    late_.clear();
    until_ = now + duration;
  }
  bool is_overloaded(MonoTime now) const noexcept { return now < until_; }

 private:
  static constexpr std::size_t late_peers_min = 3;
  static constexpr Duration window = std::chrono::seconds(2);
  static constexpr Duration duration = std::chrono::seconds(8);

  std::map<PeerRef, MonoTime> late_;  // the peers are only compared
  MonoTime until_ = MonoTime::min();
};

}  // namespace canopy::pastry
