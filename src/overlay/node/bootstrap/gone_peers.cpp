#include "overlay/node/bootstrap/gone_peers.hpp"

#include <algorithm>

namespace canopy::node {
namespace {

bool has_failed(const GonePeer& gone) { return gone.reason == GonePeer::Reason::failed; }

bool expires(const GonePeer& gone) { return !has_failed(gone) || is_transient(gone.peer); }

}  // namespace

void GonePeers::add(const PeerDescriptor& peer, GonePeer::Reason reason, MonoTime now) {
  std::erase_if(peers_, [&](const GonePeer& gone) { return gone.peer.id == peer.id; });
  if (peers_.size() == size_max) {
    const auto harmless = std::ranges::find_if(peers_, expires);
    peers_.erase(harmless == peers_.end() ? peers_.begin() : harmless);
  }
  peers_.push_back({peer, reason, now});
}

void GonePeers::returned(const PeerDescriptor& peer) {
  std::erase_if(peers_, [&](const GonePeer& gone) {
    return gone.peer.id == peer.id || (has_failed(gone) && gone.peer.addresses == peer.addresses);
  });
}

bool GonePeers::forget(const Id& id, MonoTime declared) {
  for (GonePeer& gone : peers_) {
    if (gone.peer.id != id) continue;
    if (has_failed(gone) && gone.since <= declared) {
      gone.reason = GonePeer::Reason::forgotten;
      gone.since = declared;
    }
    return gone.reason == GonePeer::Reason::forgotten;
  }
  return false;
}

std::vector<GonePeer> GonePeers::list(MonoTime now) const {
  std::vector<GonePeer> current = peers_;
  std::erase_if(current, [now](const GonePeer& gone) {
    return expires(gone) &&
           now > gone.since + (is_transient(gone.peer) ? transient_memory : memory);
  });
  return current;
}

}  // namespace canopy::node
