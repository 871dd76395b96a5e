// The linked peers that lack one feature of wire::Hello. They still count for a while after the
// last of their links has closed. No I/O. Not thread-safe.
#pragma once

#include <set>

#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::interest {

class OlderPeers {
 public:
  explicit OlderPeers(std::uint64_t feature) : feature_(feature) {}

  bool lacks_feature(std::uint64_t features) const noexcept { return (features & feature_) == 0; }
  void add(PeerRef peer) {
    linked_.insert(peer);
    until_ = never;
  }
  // Returns whether the peer was the last one. The caller then calls remember_until().
  bool remove(PeerRef peer) {
    const bool was_linked = linked_.erase(peer) != 0;
    return was_linked && linked_.empty();
  }
  void remember_until(MonoTime time) noexcept { until_ = time; }
  void expire(MonoTime now) noexcept {
    if (now >= until_) until_ = never;
  }

  // Whether such a peer is linked or still remembered.
  bool any() const noexcept { return !linked_.empty() || until_ != never; }
  bool is_linked(PeerRef peer) const { return linked_.contains(peer); }
  // When expire() is due, or `never`.
  MonoTime until() const noexcept { return until_; }

 private:
  std::uint64_t feature_;
  std::set<PeerRef> linked_;
  MonoTime until_ = never;
};

}  // namespace canopy::interest
