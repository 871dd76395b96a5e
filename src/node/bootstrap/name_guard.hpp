// Keeps two processes with the same name out of one ring. It delays joins that claim a known peer's
// name from another address, and stops this node when another process holds its own name.
// Runs on the overlay's thread. The constructor's arguments must outlive it.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "node/bootstrap/bootstrap_host.hpp"
#include "node/links/links.hpp"
#include "overlay/scribe/overlay_peer.hpp"

namespace canopy::node {

class NameGuard {
 public:
  NameGuard(scribe::OverlayPeer& peer, const PeerTable& peers, net::Links& links,
            BootstrapHost& host)
      : peer_(peer), peers_(peers), links_(links), host_(host) {}

  // Returns true if it has taken the message, which it delivers once the joiner is verified.
  bool hold(PeerRef from, wire::Message& message);

  void connected(const PeerDescriptor& peer);
  void rejected(const net::Rejection& rejection, bool joining);
  void superseded(PeerRef by);

  std::uint64_t joins_dropped() const noexcept { return joins_dropped_; }

 private:
  static constexpr std::size_t held_joins_max = 64;

  struct HeldJoin {
    PeerRef from;
    wire::Message message;
  };

  bool is_replaced(const Endpoint& refuser);

  scribe::OverlayPeer& peer_;
  const PeerTable& peers_;
  net::Links& links_;
  BootstrapHost& host_;
  std::map<PeerRef, HeldJoin> held_joins_;  // by joiner
  std::uint64_t joins_dropped_ = 0;
  std::vector<Endpoint> refusers_;  // that have refused this node's name since their last link
  net::LogLimit log_;
};

}  // namespace canopy::node
