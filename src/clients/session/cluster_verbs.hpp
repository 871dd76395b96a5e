// The verbs that describe the whole cluster and its traffic.
#pragma once

#include "clients/session/verbs.hpp"

namespace canopy::clients {

// Adds the fields `missing` and `reasons`.
void put_missing(json::object& body, const std::vector<MissingPeer>& missing);

VerbAction subscribers_verb(Fields& parameters);
VerbAction top_verb(Fields& parameters);
// `groups` with all=true.
VerbAction all_groups_verb(Fields& parameters);
VerbAction peers_verb(Fields& parameters);
VerbAction rates_verb(Fields& parameters);

}  // namespace canopy::clients
