// The part of a fuzz seed that runs the interest table. Pattern subscribers, plain subscribers and
// queue members join while publishers send to many names, one of which is a created group with an
// access list. Most seeds add a failure.
//
// Always: nobody gets a message that does not match, or that the access list forbids. A subscriber
// that lacks an acknowledged message has been told of a loss.
// Without a failure, and again some time after one: no publish fails, nothing is lost or
// duplicated, each queue group takes each message once, and subscribers see each publisher's order.
#pragma once

#include "sim/fuzz/fuzz_run.hpp"

namespace canopy::sim {

// Adds its findings and its deliveries to `outcome`.
void run_patterns(const FuzzOptions& options, FuzzOutcome& outcome);

}  // namespace canopy::sim
