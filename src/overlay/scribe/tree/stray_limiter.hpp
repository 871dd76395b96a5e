// Limits the answers to stray messages, which come from a peer that wrongly takes this node for its
// child. Such a peer may be forwarding a fast stream, and needs only one Leave. Only the latest
// peer and group are remembered. A part of Tree. No I/O. Not thread-safe.
#pragma once

#include <chrono>

#include "base/id.hpp"
#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::scribe {

class StrayLimiter {
 public:
  static constexpr Duration interval = std::chrono::milliseconds(100);

  bool was_just_answered(PeerRef from, const Id& group, MonoTime now) const {
    return from == peer_ && group == group_ && now < answered_at_ + interval;
  }

  void note_answer(PeerRef from, const Id& group, MonoTime now) {
    peer_ = from;
    group_ = group;
    answered_at_ = now;
  }

 private:
  PeerRef peer_;
  Id group_;
  MonoTime answered_at_{};
};

}  // namespace canopy::scribe
