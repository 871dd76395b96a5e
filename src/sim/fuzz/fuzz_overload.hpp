// The overload part of a fuzz seed: publishers saturate several groups with batches, while
// subscribers read at their own rates and others join. Some seeds add a failure, or a root that
// leaves gracefully.
//
// It checks the rules of delivery_checker.hpp and the reported causes. Without a failure it also
// checks that queues stay within a window of their bounds, that no publish fails, and that each
// anycast is taken once.
//
// With FuzzOptions::plans, links have rates, so that the groups get relay plans. Further seeds then
// let members leave, slow links down or lose messages, and each publisher's order is checked too.
#pragma once

#include "sim/fuzz/fuzz_run.hpp"

namespace canopy::sim {

// Adds its findings and its deliveries to `outcome`.
void run_overload(const FuzzOptions& options, FuzzOutcome& outcome);

}  // namespace canopy::sim
