#include "overlay/scribe/root/failed_roots.hpp"

#include <algorithm>
#include <utility>

namespace canopy::scribe {

void FailedRoots::add(PeerRef root, std::vector<Id> groups, MonoTime now) {
  if (!groups.empty()) failures_.push_back({root, now, std::move(groups)});
}

void FailedRoots::note_alive(PeerRef peer) {
  std::erase_if(failures_, [peer](const Failure& failure) { return failure.root == peer; });
}

void FailedRoots::peer_returned(PeerRef peer, const PeerTable& peers, MonoTime now) {
  note_alive(peer);
  // A restarted peer has its old id, but a new handle.
  const bool has_restarted = std::ranges::any_of(
      failures_, [&](const Failure& failure) { return peers.id(failure.root) == peers.id(peer); });
  if (!has_restarted) partition_ended_at_ = now;
}

void FailedRoots::review(MonoTime now, Duration window, Duration outage_max,
                         const std::function<void(PeerRef)>& probe,
                         const std::function<void(const std::vector<Id>&)>& report) {
  std::erase_if(failures_, [&](const Failure& failure) {
    if (now < failure.at + window) return false;
    if (partition_ended_at_ < failure.at - window) return true;
    if (now < failure.at + outage_max) {
      // The root may return without becoming a neighbour again.
      probe(failure.root);
      return false;
    }
    report(failure.groups);
    return true;
  });
}

}  // namespace canopy::scribe
