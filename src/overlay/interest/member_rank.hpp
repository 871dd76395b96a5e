// The hashes by which publishers assign keys to queue members (rendezvous hashing). All peers and
// releases must compute the same values, so that a key goes to the same member everywhere.
#pragma once

#include "base/mix.hpp"
#include "overlay/interest/index.hpp"

namespace canopy::interest {

inline std::uint64_t rank_of(const PeerDescriptor& owner, std::uint64_t filter_id) noexcept {
  return mix64(owner.id.high64() ^ mix64(owner.incarnation ^ mix64(filter_id)));
}

// Computes Filter::identity, which is never 0. It differs between the subscriptions of one worker.
inline std::uint64_t hash_identity(const Filter& member, std::string_view identity) noexcept {
  const std::uint64_t name = hash_name(member.name.creator, member.name.name);
  return hash_text(identity, hash_text(member.queue, member.literal ? name : ~name)) | 1U;
}

// The member with the highest score gets the key.
inline std::uint64_t key_score(const Entry& member, std::uint64_t key) noexcept {
  return mix64(key ^ member.rank);
}

// Decides between members that have the same identity. Their ids differ, even on different peers.
inline bool wins_tie(const Entry& member, std::uint64_t other_id, std::uint64_t key) noexcept {
  return mix64(key ^ member.id) > mix64(key ^ other_id);
}

}  // namespace canopy::interest
