// Publishers stream to a group at full speed over links of limited rate, as in
// `scripts/bench links`, but with the protocol code in virtual time.
#pragma once

#include <cstdint>

#include "base/time.hpp"
#include "sim/check/checkers.hpp"
#include "sim/engine/progress.hpp"

namespace canopy::sim {

struct LinksOptions {
  std::uint64_t seed = 1;
  std::uint32_t members = 1000;  // the first publisher is one more node
  std::uint32_t publishers = 1;  // the others are members
  double rate_mbit = 20;
  double seconds = 10;  // that one link needs for the stream
  std::uint32_t message_bytes = 1000;
  std::uint32_t zones = 1;    // joined by links of the same rate
  std::uint32_t weak = 0;     // members with a tenth of the uplink; never the root
  std::uint32_t crashes = 0;  // of the busiest relays, after 40 % of the stream
  bool ordered = false;
};

struct LinksResult {
  double share = 0;             // payload rate at the slowest member, divided by the link rate
  double copies = 0;            // bytes sent by the busiest node, per byte of the stream
  double zone_entries = 0;      // the same for the zone that most bytes have entered
  Duration pause_max{};         // the longest time without a delivery at any member
  std::uint64_t evictions = 0;  // counted only without crashes
  std::uint64_t retries = 0;    // of publishes
  Findings findings;            // messages that were lost, repeated or reordered
};

LinksResult run_links(const LinksOptions& options, const Progress& progress);

}  // namespace canopy::sim
