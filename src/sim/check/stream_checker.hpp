// The promise for best-effort streams: while their publishers' daemons live, a subscriber of a
// group or a pattern sees no loss, repeat, change of order or warning.
//
// Unlike check_guarantees(), it accepts no failure as an excuse, unless an outage or an absence is
// longer than the manual allows. The history must end after all subscribers have caught up.
#pragma once

#include "sim/check/guarantee_checker.hpp"

namespace canopy::sim {

// Adds the deliveries that were promised to `tally.promised`.
Findings check_streams(const ClientHistory& history, DeliveryTally& tally);

}  // namespace canopy::sim
