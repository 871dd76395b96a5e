// What runs on a virtual node between its start and its end. By default that is Pastry and Scribe
// alone, which keeps a simulation of 100,000 nodes small. cluster/peer_process.hpp runs a whole
// peer.
#pragma once

#include "overlay/scribe/overlay_peer.hpp"

namespace canopy::sim {

class Process {
 public:
  virtual ~Process() = default;

  virtual scribe::OverlayPeer& overlay() = 0;
  pastry::Pastry& pastry() { return overlay().pastry(); }
  scribe::Scribe& scribe() { return overlay().scribe(); }

  // As in scribe::OverlayPeer.
  virtual void receive(PeerRef from, wire::Message&& message) = 0;
  virtual void tick() = 0;
  virtual void unreachable(PeerRef peer) = 0;
  virtual void depart() = 0;
  virtual bool departed() = 0;
};

class PlainProcess final : public Process {
 public:
  PlainProcess(const scribe::OverlayConfig& config, PeerRef self, wire::Env& env,
               scribe::Events& events)
      : peer_(config, self, env, events) {}

  scribe::OverlayPeer& overlay() override { return peer_; }
  void receive(PeerRef from, wire::Message&& message) override {
    peer_.receive(from, std::move(message));
  }
  void tick() override { peer_.tick(); }
  void unreachable(PeerRef peer) override { peer_.unreachable(peer); }
  void depart() override { peer_.depart(); }
  bool departed() override { return peer_.departed(); }

 private:
  scribe::OverlayPeer peer_;
};

}  // namespace canopy::sim
