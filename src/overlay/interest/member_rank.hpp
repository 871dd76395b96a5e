// The hashes by which publishers assign keys to queue members (rendezvous hashing). All peers and
// releases must compute the same values, so that a key goes to the same member everywhere.
#pragma once

#include "base/mix.hpp"
#include "overlay/interest/index.hpp"

namespace canopy::interest {

inline std::uint64_t rank_of(const PeerDescriptor& owner, std::uint64_t filter_id) noexcept {
  return mix64(owner.id.high64() ^ mix64(owner.incarnation ^ mix64(filter_id)));
}

// Computes Filter::identity, which is never 0. It must differ between the subscriptions of one
// worker, because it determines their ids.
inline std::uint64_t hash_identity(const Filter& member, std::string_view identity) noexcept {
  const std::uint64_t name = hash_name(member.name.creator, member.name.name);
  return hash_text(identity, hash_text(member.queue, member.literal ? name : ~name)) | 1U;
}

// The inverse of rank_of(). Publishers of 0.2.0 know no identities, and always use rank_of(). They
// agree with later releases about a member whose id is chosen to make its rank equal its identity.
inline std::uint64_t id_with_rank(const PeerDescriptor& owner, std::uint64_t rank) noexcept {
  // This is the inverse of mix64().
  const auto unmix = [](std::uint64_t x) -> std::uint64_t {
    x = (x ^ (x >> 31) ^ (x >> 62)) * 0x319642b2d24d8ec3;
    x = (x ^ (x >> 27) ^ (x >> 54)) * 0x96de1b173f119089;
    return (x ^ (x >> 30) ^ (x >> 60)) - 0x9e3779b97f4a7c15;
  };
  return unmix(unmix(unmix(rank) ^ owner.id.high64()) ^ owner.incarnation);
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
