// Connects a node's LifeCycle to its links, timers and Pastry, and stores the cluster's UUID and
// the peers to ask after a restart.
//
// Runs on the overlay's thread. Everything in Parts must outlive it.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include <canopy/options.hpp>

#include "node/bootstrap/bootstrap_host.hpp"
#include "node/bootstrap/life_cycle.hpp"
#include "node/bootstrap/seed_resolver.hpp"
#include "node/disk/cluster_record.hpp"
#include "node/disk/peer_record.hpp"
#include "node/links/links.hpp"
#include "overlay/pastry/pastry.hpp"
#include "overlay/scribe/common/ring_standing.hpp"

namespace canopy::node {

class Bootstrap final : private LifeCycleHost {
 public:
  struct Parts {
    boost::asio::io_context& loop;
    const NodeOptions& options;
    const PeerTable& peers;
    TimerQueue& timers;
    net::Links& links;
    pastry::Pastry& pastry;
    BootstrapHost& host;
    // Receives the handshake of a seed of this cluster, before the link is used.
    std::function<void(const wire::Hello&)> seed_accepted;
  };

  Bootstrap(const Parts& parts, Random random, ClusterRecord::Keep save_cluster,
            PeerRecord::Keep save_peers);
  ~Bootstrap() { timers_.cancel(timer_); }

  // Peers from the data directory; before start().
  void remember(const KnownPeers& peers);
  void start();
  void activated();
  void neighbors_changed() { peer_record_.look_for_newcomers(); }
  void stop();

  // Events of the links.
  std::optional<wire::HelloReject> screen(const wire::Hello& hello);
  void connected(PeerRef peer, const wire::Hello& hello);
  void disconnected(PeerRef peer) { life_.peer_lost(peer, net::mono_now()); }

  LifeCycle& life() noexcept { return life_; }
  FoundingStep first_step() const noexcept { return life_.first(); }
  bool has_always_been_alone() const noexcept { return !has_met_peers_ && options_.join.empty(); }
  // The lasting neighbours that have failed and were not replaced, or have not returned since this
  // node's restart.
  std::set<std::string> missing_names();
  std::size_t missing_neighbors() { return missing_names().size(); }
  // Also updates stale_for(). Each look of the PeerRecord calls it, so no change goes unnoticed.
  scribe::RingStanding standing();
  // How long this node has been active while its rights may be stale.
  Duration stale_for() const;
  // Declares a failed or awaited neighbour dead for good. Returns false if there is none.
  bool forget(const std::string& name);
  // How many nodes that have no cluster can create one with this node, itself included. It is 0 if
  // this node would wait for others to do so.
  std::size_t founders_needed() const {
    return options_.join.empty() || options_.found ? 1 : life_.seeds().majority_with_self();
  }
  bool founded() const noexcept { return founded_; }
  std::uint64_t disk_failures() const {
    return cluster_record_.failures() + peer_record_.failures();
  }

 private:
  // LifeCycleHost
  void wake_at(MonoTime deadline) override;
  void info(const std::string& text) override;
  void warn(const std::string& text) override;
  void adopt_cluster(const Uuid& cluster) override;
  bool shares_ring_with(PeerRef peer) const override;
  void dial_seed(const std::string& seed) override;
  void found_cluster() override;
  void resume_alone() override;
  void join_by(PeerRef contact) override;
  void announce(wire::Candidates candidates) override;
  void give_up(boost::system::error_code error, const std::string& text) override {
    host_.give_up(error, text);
  }
  bool has_found_ring() const override { return pastry_.has_found_ring(); }
  Duration join_delay(PeerRef contact) const override {
    return pastry_.round_trips().for_operation(contact);
  }
  bool smaller_id_than(PeerRef peer) const override { return self().id < peers_.id(peer); }
  bool alone() const override { return pastry_.leaf_set().empty(); }
  double ring_size() const override;

  const PeerDescriptor& self() const { return links_.self().peer; }
  Uuid new_cluster_uuid() const;
  void set_cluster(const Uuid& cluster);
  // `adopt` is asked if the peer is compatible except for its cluster's UUID.
  std::optional<wire::HelloReject> screen(const wire::Hello& hello,
                                          const std::function<bool()>& adopt);
  KnownPeers nearest_peers() const;
  void end_wait_if_ring_is_back();
  bool meets_majority(const scribe::RingStanding& standing);

  const NodeOptions& options_;
  const PeerTable& peers_;
  TimerQueue& timers_;
  net::Links& links_;
  pastry::Pastry& pastry_;
  BootstrapHost& host_;
  const std::function<void(const wire::Hello&)> seed_accepted_;
  const ClusterRecord::Keep save_cluster_;
  const std::optional<Uuid> left_cluster_;
  LifeCycle life_;
  SeedResolver resolver_;
  ClusterRecord cluster_record_;
  PeerRecord peer_record_;
  bool founded_ = false;
  bool has_met_peers_ = false;
  bool join_begun_ = false;
  bool has_met_majority_ = false;
  MonoTime stale_since_ = never;
  MonoTime awaits_remembered_until_ = MonoTime::min();
  KnownPeers remembered_;
  TimerQueue::Entry timer_ = TimerQueue::none;
};

}  // namespace canopy::node
