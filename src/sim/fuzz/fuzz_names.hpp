// Checks that a created name keeps its rights and its mode on every peer. A ring of 3 to 40 peers
// with disks goes through cuts, long absences of a host, and power failures after which the peers
// boot in any order.
//
// Clients meanwhile create, restrict, delete and use groups, and strangers try them on every peer.
// Each outcome must fit a version of the group that sim/cluster/group_model.hpp allows.
#pragma once

#include "sim/fuzz/fuzz_run.hpp"

namespace canopy::sim {

FuzzOutcome run_names(const FuzzOptions& options);

}  // namespace canopy::sim
