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
  double published = 0;  // The share of the stream that it sends to the root, from 0 to 1.
  bool relays = true;    // The caller passes the previous choice, and gets the new one.
};

void choose_relays(std::vector<RelayCandidate>& peers, const Uplink& root, std::uint32_t stripes);

}  // namespace canopy::scribe
