#include "node/disk/peer_record.hpp"

#include <algorithm>
#include <utility>

#include "base/find.hpp"
#include "io/clock.hpp"
#include "io/log.hpp"

namespace canopy::node {

PeerRecord::PeerRecord(std::string name, TimerQueue& timers, Keep keep, Look look)
    : name_(std::move(name)), timers_(timers), keep_(std::move(keep)), look_(std::move(look)) {}

void PeerRecord::restore(KnownPeers peers) {
  peers_ = std::move(peers);
  on_disk_ = peers_;
}

void PeerRecord::start() {
  look_now();
  next_look_ = timers_.around(pause, [this] { start(); });
}

void PeerRecord::look_now() {
  const KnownPeers in_ring = look_();
  peers_ = updated(peers_, addresses_of(in_ring), net::wall_now());
  for (KnownPeer& peer : peers_) {
    const KnownPeer* member = find_by(in_ring, peer.address, &KnownPeer::address);
    if (member) peer.name = member->name;
    peer.holds_copies = member && member->holds_copies;
  }
  if (!under_way_ && are_news(peers_, on_disk_)) write();
}

void PeerRecord::look_for_newcomers() {
  KnownPeers nearest = look_();
  nearest.resize(std::min(nearest.size(), known_peers_max));
  const auto is_new = [this](const KnownPeer& peer) {
    const KnownPeer* known = find_by(peers_, peer.address, &KnownPeer::address);
    return known == nullptr || (peer.holds_copies && !known->holds_copies);
  };
  if (std::ranges::any_of(nearest, is_new)) look_now();
}

void PeerRecord::write() {
  under_way_ = true;
  keep_(peers_, [this, peers = peers_](boost::system::error_code error) { tried(peers, error); });
}

// What has changed meanwhile is written at once, as there may be no next look; what was
// refused at the next.
void PeerRecord::tried(const KnownPeers& peers, boost::system::error_code error) {
  under_way_ = false;
  if (!error) {
    on_disk_ = peers;
    if (std::exchange(failing_, false))
      log::info("{}: saved the known peers after an earlier failure", name_);
    if (are_news(peers_, on_disk_)) write();
    return;
  }
  ++failures_;
  if (!std::exchange(failing_, true))
    log::error("{}: cannot save the known peers: {}: retrying", name_, error.message());
}

}  // namespace canopy::node
