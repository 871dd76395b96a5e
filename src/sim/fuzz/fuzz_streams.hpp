// Steady streams of best-effort messages in a ring of 2, 9 or 40 whole peers.
//
// The publishers' peers never end, and every fault stays within the manual's promise, so
// check_streams() requires each message and accepts no report. Roots crash in loops, and the
// messages are made to change their path again and again.
#pragma once

#include "sim/fuzz/fuzz_run.hpp"

namespace canopy::sim {

void run_streams(const FuzzOptions& options, FuzzOutcome& outcome);

}  // namespace canopy::sim
