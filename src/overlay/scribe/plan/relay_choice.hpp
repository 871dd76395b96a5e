// Chooses the peers of a plan that relay, so that the slowest of them allows the highest rate.
//
// Each peer that is left out adds to the load of the others. A pure function.
#pragma once

#include <cstdint>
#include <vector>

#include "overlay/scribe/plan/uplink_meter.hpp"

namespace canopy::scribe {

struct RelayCandidate {
  bool willing = true;
  Uplink uplink = {};
  double published = 0;  // the share of the stream that it sends to the root, 0..1
  bool relays = true;    // the previous choice, and the result
};

void choose_relays(std::vector<RelayCandidate>& peers, const Uplink& root, std::uint32_t stripes);

}  // namespace canopy::scribe
