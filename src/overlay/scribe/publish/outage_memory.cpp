#include "overlay/scribe/publish/outage_memory.hpp"

#include <algorithm>

namespace canopy::scribe {
namespace {

constexpr std::size_t missing_peers_max = 256;
// After a peer has returned, the two rings get this many heartbeat intervals to merge.
constexpr int ring_merge_heartbeats = 8;

}  // namespace

void OutageMemory::note_used(const Id& group, bool unlisted) {
  if (used_[0].size() >= core_.config.groups_max / 2) used_[1] = std::exchange(used_[0], {});
  used_[0][std::hash<Id>{}(group)] |= unlisted;
}

void OutageMemory::forget(const Id& group) {
  for (auto& hashes : used_) hashes.erase(std::hash<Id>{}(group));
}

bool OutageMemory::was_used(const Id& group) const {
  const std::size_t hash = std::hash<Id>{}(group);
  return used_[0].contains(hash) || used_[1].contains(hash);
}

bool OutageMemory::was_used_unlisted(const Id& group) const {
  return std::ranges::any_of(used_, [hash = std::hash<Id>{}(group)](const auto& groups) {
    const auto found = groups.find(hash);
    return found != groups.end() && found->second;
  });
}

OutageMemory::MissingPeer& OutageMemory::entry_of(PeerRef peer) {
  const Id& id = core_.env.peers().id(peer);
  const auto found = std::ranges::find(missing_, id, &MissingPeer::id);
  if (found != missing_.end()) return *found;
  if (missing_.size() < missing_peers_max) return missing_.emplace_back(MissingPeer{id});
  MissingPeer& oldest = *std::ranges::min_element(missing_, {}, &MissingPeer::until);
  oldest = {id};
  return oldest;
}

void OutageMemory::note_silent(PeerRef peer) {
  entry_of(peer).until = core_.now() + core_.config.retention;
}

// Pastry reports a dead peer again whenever it has probed it in vain. Only the first report for
// an incarnation counts, or the peer would stay missing for ever.
void OutageMemory::note_evicted(PeerRef peer) {
  const std::uint64_t incarnation = core_.env.peers()[peer].incarnation;
  MissingPeer& missing = entry_of(peer);
  if (missing.evicted_incarnation == incarnation) return;
  missing.evicted_incarnation = incarnation;
  note_silent(peer);
}

void OutageMemory::note_returned(PeerRef peer) {
  const auto found = std::ranges::find(missing_, core_.env.peers().id(peer), &MissingPeer::id);
  if (found != missing_.end()) note_returned(*found);
}

void OutageMemory::note_returned(MissingPeer& missing) const {
  const Duration merge = core_.answer_time(ring_merge_heartbeats * core_.config.heartbeat_interval);
  missing.until = std::min(missing.until, core_.now() + merge);
  missing.evicted_incarnation = 0;
}

bool OutageMemory::may_hide(const Id& group, PeerRef root) const {
  const Id& answered_by = core_.env.peers().id(root ? root : core_.self);
  const auto closer = std::ranges::count_if(missing_, [&](const MissingPeer& missing) {
    return core_.now() < missing.until && closer_to(group, missing.id, answered_by);
  });
  return static_cast<std::size_t>(closer) >= core_.config.root_replicas;
}

bool OutageMemory::is_peer_missing() {
  bool any = false;
  for (MissingPeer& missing : missing_) {
    if (core_.now() >= missing.until) continue;
    any = true;
    if (core_.pastry.leaf_set().find(missing.id)) note_returned(missing);  // It has restarted.
  }
  return any;
}

}  // namespace canopy::scribe
