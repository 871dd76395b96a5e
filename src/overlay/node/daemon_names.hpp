// The names under which daemons offer services to each other.
#pragma once

#include <string_view>

#include "base/text/daemon_groups.hpp"

namespace canopy::node {

// The creator of all these groups.
using canopy::daemon_creator;

// Gateways tell each other here where they keep their queues.
inline constexpr std::string_view storage_places_group = "storage.places";

// A request that no member of its group takes goes to this group, whose members are the daemons
// with NATS clients. Its last header names the original group.
inline constexpr std::string_view nats_requests_group = "nats.requests";
inline constexpr std::string_view nats_subject_header = "Canopy-Nats-Subject";

// The subject on which a NATS client expects replies. A request that has this header has been
// published to NATS clients already.
inline constexpr std::string_view nats_reply_header = "Canopy-Nats-Reply";

}  // namespace canopy::node
