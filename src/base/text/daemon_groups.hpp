// Recognises the groups that the daemons use among themselves, which clients must not disturb.
//
// A group's id is the hash of its name and creator without a separator, so every other split of the
// same text names the same group.
#pragma once

#include <string>
#include <string_view>

namespace canopy {

// New groups of the daemons take this creator.
inline constexpr std::string_view daemon_creator = "$canopy-daemon";

// Gateways tell each other here where they keep their queues.
inline constexpr std::string_view storage_places_group = "storage.places";

// A request that no member of its group takes goes to this group. A module registers as a fallback
// responder for the whole cluster by joining it.
inline constexpr std::string_view fallback_group = "nats.requests";
// The last header of such a request, which names the original group.
inline constexpr std::string_view fallback_name_header = "Canopy-Nats-Subject";
// Where a module's client expects replies. The modules' clients have been offered a request with
// this header already, so it does not fall back.
inline constexpr std::string_view fallback_reply_header = "Canopy-Nats-Reply";

// The gateways' notices. This group has the cluster's default creator, because released gateways
// expect it there.
inline constexpr std::string_view placement_group_name = "canopy.placement";

inline bool has_daemon_creator(std::string_view name, std::string_view creator) noexcept {
  if (creator.size() >= daemon_creator.size()) return creator.ends_with(daemon_creator);
  return daemon_creator.ends_with(creator) &&
         name.ends_with(daemon_creator.substr(0, daemon_creator.size() - creator.size()));
}

inline bool is_placement_group(std::string_view name, std::string_view creator,
                               std::string_view cluster) {
  if (creator == cluster) return name == placement_group_name;
  return name.size() + creator.size() == placement_group_name.size() + cluster.size() &&
         std::string(name).append(creator) == std::string(placement_group_name).append(cluster);
}

}  // namespace canopy
