// The findings about former neighbours and seeds that are absent: at most one warning for all of
// them, an error if the ring may be split, and a warning if they are the majority. No I/O.
#pragma once

#include <string>
#include <vector>

#include "node/diagnostics/assessment.hpp"

namespace canopy::node {

inline constexpr const char* connection_remedy =
    "Check that it is running, that its address is correct, and that no firewall blocks the port.";
inline constexpr const char* forget_remedy =
    "If peers are dead for good or were excluded, run `canopy ring --forget NAME...`. Start peers "
    "that are meant to come and go with --transient.";

std::string connection_failure(const PeerFacts& peer);
// Whether the peer's host answers, although the peer is not there.
bool has_ended(const PeerFacts& peer);
// Whether assess_absences() covers this result.
bool is_absent(const NodeFacts& facts, const PeerFacts& peer);
void assess_absences(const NodeFacts& facts, std::vector<Finding>& findings);

}  // namespace canopy::node
