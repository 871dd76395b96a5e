// The verbs that describe the whole cluster and its traffic.
#pragma once

#include "clients/session/verbs.hpp"

namespace canopy::clients {

// `groups` with all=true.
VerbAction all_groups_verb(Fields& parameters);
VerbAction peers_verb(Fields& parameters);
VerbAction rates_verb(Fields& parameters);

}  // namespace canopy::clients
