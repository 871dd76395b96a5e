// The peer of a Node, as its messaging, its groups and its clients' sessions need it. Overlay is
// the one with real sockets, and the simulator has another. Used on the peer's thread.
#pragma once

#include <canopy/inspect.hpp>

#include "io/operation.hpp"
#include "io/timer_queue.hpp"
#include "node/shared_index.hpp"
#include "overlay/peer/peer.hpp"

namespace canopy::node {

class LocalPeer {
 public:
  LocalPeer(const LocalPeer&) = delete;
  LocalPeer& operator=(const LocalPeer&) = delete;

  TimerQueue& timers() noexcept { return timers_; }
  // Runs a short step with one reading of the clock. A message asks for the time dozens of times.
  template <class Step>
  void at_one_time(Step step) {
    const MonoTime outer = std::exchange(step_time_, timers_.now());
    step();
    step_time_ = outer;
  }

  std::shared_ptr<const SharedIndex> interest_index() const noexcept { return index_; }
  const OperationContext& context() { return hosted().context(); }
  GroupAdmin& admin() { return hosted().admin(); }
  Messaging& messaging() { return hosted().messaging(); }
  durable::Parts& durable_peer() { return hosted().durable(); }
  void status(const std::shared_ptr<Operation<NodeStatus>>& done) {
    if (!done->claimed()) done->complete({}, current_status());
  }

 protected:
  // The index must be the one that the peer was given.
  LocalPeer(std::unique_ptr<Timer> timer, std::shared_ptr<SharedIndex> index)
      : timers_(std::move(timer)), index_(std::move(index)) {}
  ~LocalPeer() = default;

  virtual peer::Peer& hosted() = 0;
  virtual NodeStatus current_status() = 0;

  TimerQueue timers_;
  const std::shared_ptr<SharedIndex> index_;
  MonoTime step_time_ = never;  // within at_one_time()
};

}  // namespace canopy::node
