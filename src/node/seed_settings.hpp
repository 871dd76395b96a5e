// The shared settings that a seed offers in its handshake, and that embedded nodes adopt. No I/O.
#pragma once

#include <canopy/options.hpp>

#include "node/diagnostics/shared_settings.hpp"

namespace canopy::node {

// Like shared_settings(), but with the entries of the access lists as "FLAG.0", "FLAG.1" and so on.
// The entries of a list that has more than 64 are left out, because a handshake has only 16 KiB.
SharedSettings offered_settings(const NodeOptions& options);

// Takes the offered values that are valid, for the settings that `options` leaves open.
void adopt_settings(NodeOptions& options, const SharedSettings& offered);

}  // namespace canopy::node
