// The promise of docs/reference/failures.md and its exceptions, as a check of one run's outcome.
#pragma once

#include "sim/failures/failure_run.hpp"

namespace canopy::sim::failures {

Findings check_promise(const Combination& combination, const Outcome& outcome);

}  // namespace canopy::sim::failures
