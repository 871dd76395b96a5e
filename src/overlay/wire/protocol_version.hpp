// The version of the protocol between peers, between gateways, and between a daemon and its
// clients. Each side refuses any other version when a connection opens.
//
// Adding an optional field does not change the version, so such releases can be upgraded one host
// at a time. Raise it only for a change that a running program would misunderstand.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include <fmt/format.h>

namespace canopy::wire {

inline constexpr std::uint16_t protocol_version = 2;

struct VersionedParty {
  std::string_view name;      // such as "host1" or "the client"
  std::uint32_t version = 0;  // 0 if it has sent none, which means version 1
};

// Says which of two parties with different versions to upgrade. Both sides show the same text.
inline std::string version_mismatch(VersionedParty one, VersionedParty other) {
  const VersionedParty& lower = one.version < other.version ? one : other;
  const VersionedParty& higher = one.version < other.version ? other : one;
  return fmt::format("{} uses protocol version {}, but {} uses version {}: upgrade {}", lower.name,
                     std::max(lower.version, 1U), higher.name, higher.version, lower.name);
}

}  // namespace canopy::wire
