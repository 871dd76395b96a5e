// The turnover part of a fuzz seed: lasting peers are replaced under new names until no original
// one is left, while crowds of transient peers come and go. A quarter of the seeds have only
// replacements, and another quarter only crowds.
//
// Clients meanwhile create, change and delete restricted groups, and try to join them without a
// right. Half of the groups stay idle. The cluster must always agree with a model of the
// acknowledged changes (sim/cluster/group_model.hpp), and each group must end with all its copies.
#pragma once

#include "sim/fuzz/fuzz_run.hpp"

namespace canopy::sim {

// Adds its findings and its counts to `outcome`.
void run_turnover(const FuzzOptions& options, FuzzOutcome& outcome);

}  // namespace canopy::sim
