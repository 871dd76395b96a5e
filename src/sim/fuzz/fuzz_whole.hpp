// The part of a fuzz seed that runs whole peers. Subscribers of every kind come, go, stall and
// resume while all peers publish, send to one member and make requests. The traffic has three
// phases: before the faults, during up to three of them, and after their repair.
// check/guarantee_checker.hpp judges the outcome.
#pragma once

#include "sim/fuzz/fuzz_run.hpp"

namespace canopy::sim {

// Adds its findings and its counts to `outcome`.
void run_whole_peers(const FuzzOptions& options, FuzzOutcome& outcome);

}  // namespace canopy::sim
