// Tells whether a root's "no such group" may only be the effect of an outage: this node has
// published to the group, and a peer that may have it is missing. Bounded, and not thread-safe.
#pragma once

#include <array>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "overlay/scribe/common/environment.hpp"

namespace canopy::scribe {

class OutageMemory {
 public:
  explicit OutageMemory(const Environment& core) : core_(core) {}

  // `unlisted` means that the group had members, although nothing required it to be in the
  // interest table.
  void note_used(const Id& group, bool unlisted = false);
  void forget(const Id& group);
  bool was_used(const Id& group) const;
  bool was_used_unlisted(const Id& group) const;

  // A peer is missing for the retention time, or until the rings have merged after its return.
  void note_silent(PeerRef peer);
  void note_evicted(PeerRef peer);
  void note_returned(PeerRef peer);
  // This also notices missing peers that are back in the leaf set.
  bool is_peer_missing();
  // Whether every copy of such a group may be on missing peers, so that `root` cannot know it.
  bool may_hide(const Id& group, PeerRef root) const;

 private:
  struct MissingPeer {
    Id id;
    MonoTime until = {};  // The peer counts as missing before this time.
    std::uint64_t evicted_incarnation = 0;
  };

  MissingPeer& entry_of(PeerRef peer);
  void note_returned(MissingPeer& missing) const;

  const Environment& core_;
  // These map the hashes of used groups to whether each was unlisted. When the first map is full,
  // it replaces the second, whose groups are forgotten.
  std::array<boost::unordered_flat_map<std::size_t, bool>, 2> used_;
  std::vector<MissingPeer> missing_;
};

}  // namespace canopy::scribe
