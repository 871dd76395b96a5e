// The event loop of one simulated process, on the simulation's clock. Its handlers run only within
// poll(), so a process that is not polled is paused. Held by shared_ptr.
#pragma once

#include <boost/asio/io_context.hpp>

#include "io/timer.hpp"
#include "sim/cluster/peer_cluster.hpp"

namespace canopy::sim {

class VirtualLoop : public std::enable_shared_from_this<VirtualLoop> {
 public:
  VirtualLoop(PeerCluster& cluster, NodeIndex host) : cluster_(cluster), host_(host) {}

  boost::asio::io_context& context() { return context_; }
  PeerCluster& cluster() const { return cluster_; }
  NodeIndex host() const { return host_; }

  // The task is dropped if the loop has ended by then.
  void after(Duration delay, std::function<void()> task);
  // The loop must outlive it.
  std::unique_ptr<node::Timer> make_timer();
  // Runs the handlers that are ready. Returns whether there were any.
  bool poll();

 private:
  PeerCluster& cluster_;
  const NodeIndex host_;
  boost::asio::io_context context_{1};
};

}  // namespace canopy::sim
