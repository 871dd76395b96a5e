// Follows the leaf set. It logs every change of membership, and keeps calling the addresses of
// neighbours that have gone, because one that restarts without seeds or data cannot find the ring
// by itself. Runs on the overlay's thread. The constructor's arguments must outlive it.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "io/timer_queue.hpp"
#include "node/bootstrap/gone_peers.hpp"
#include "node/links/links.hpp"
#include "overlay/pastry/pastry.hpp"

namespace canopy::node {

class NeighborWatch {
 public:
  // `found` receives a peer of this cluster that may be in another ring.
  NeighborWatch(const pastry::Pastry& pastry, const PeerTable& peers, net::Links& links,
                TimerQueue& timers, GonePeers& gone, std::function<void(PeerRef)> found);
  ~NeighborWatch() { stop(); }
  NeighborWatch(const NeighborWatch&) = delete;
  NeighborWatch& operator=(const NeighborWatch&) = delete;

  // Call after every input to Pastry. Returns whether the neighbours have changed.
  bool update();
  void stop();

  // Whether this process was a neighbour, and has not returned.
  bool is_absent(PeerRef peer) const;
  GonePeers& gone() noexcept { return gone_; }

 private:
  static constexpr std::size_t absent_max = 16;
  static constexpr unsigned meetings_max = 5;
  static constexpr Duration pause_min = std::chrono::milliseconds(500);
  static constexpr Duration pause_max = std::chrono::seconds(30);
  static constexpr Duration memory = std::chrono::hours(24);

  struct Absent {
    PeerDescriptor peer;
    MonoTime since;
    MonoTime next_call;  // `never` during a call
    unsigned meetings = 0;
  };

  void added(const PeerDescriptor& peer);
  void removed(const PeerDescriptor& peer);
  void schedule();
  void call_due();
  void call_ended(const Id& id, boost::system::error_code error, PeerRef peer);

  const pastry::Pastry& pastry_;
  const PeerTable& peers_;
  net::Links& links_;
  TimerQueue& timers_;
  GonePeers& gone_;
  const std::function<void(PeerRef)> found_;
  std::vector<PeerRef> neighbors_;
  // Pastry's counters before the last input, which show why a neighbour was removed.
  std::uint64_t departures_ = 0;
  std::uint64_t replacements_ = 0;
  std::vector<Absent> absent_;  // oldest first
  TimerQueue::Entry timer_ = TimerQueue::none;
};

}  // namespace canopy::node
