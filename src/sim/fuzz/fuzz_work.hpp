// The shared-work part of a fuzz seed: several peers send bursts of anycasts and requests to
// workers that have little room and different speeds. Seeds add delays, losses, rate limits,
// workers that come and go, or a failure.
//
// Each message must complete once, and a worker that is said to have taken it must have it. Two
// workers may take one only if a peer was evicted. Without losses and failures, every message that
// waits must be served, no worker may stay idle meanwhile, and a sole responder must get each
// sender's requests in order.
#pragma once

#include "sim/fuzz/fuzz_run.hpp"

namespace canopy::sim {

// Adds its findings and its counts to `outcome`.
void run_shared_work(const FuzzOptions& options, FuzzOutcome& outcome);

}  // namespace canopy::sim
