// The numbers by which publishers assign keys to queue members (rendezvous hashing).
#pragma once

#include "base/mix.hpp"
#include "overlay/interest/index.hpp"

namespace canopy::interest {

inline std::uint64_t rank_of(const PeerDescriptor& owner, std::uint64_t filter_id) noexcept {
  return mix64(owner.id.high64() ^ mix64(owner.incarnation ^ mix64(filter_id)));
}

// The value of Filter::identity. It differs between the subscriptions of one worker, because it
// determines their ids.
inline std::uint64_t hash_identity(const Filter& member, std::string_view identity) noexcept {
  const std::uint64_t name = hash_name(member.name.creator, member.name.name);
  return hash_text(identity, hash_text(member.queue, member.literal ? name : ~name)) | 1U;
}

// The inverse of rank_of(). Publishers of ae117b8c know no identities, and use the rank. They agree
// with later ones about a member whose id makes its rank equal to its identity.
inline std::uint64_t id_with_rank(const PeerDescriptor& owner, std::uint64_t rank) noexcept {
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

// Decides between members with one identity. Their ids differ, also between peers.
inline bool wins_tie(const Entry& member, std::uint64_t other_id, std::uint64_t key) noexcept {
  return mix64(key ^ member.id) > mix64(key ^ other_id);
}

}  // namespace canopy::interest
