// Runs one combination with whole peers, and says what its subscriber noticed.
#pragma once

#include <iosfwd>

#include "sim/check/guarantee_checker.hpp"
#include "sim/failures/combination.hpp"

namespace canopy::sim::failures {

// Queue members and responders count as one subscriber.
struct Outcome {
  std::uint64_t acknowledged = 0;  // messages that the subscriber was owed
  std::uint64_t lost = 0;          // of those; for `last`, 1 if it got an old message or none
  std::uint64_t repeated = 0;
  std::uint64_t reordered = 0;  // came after a later message of the same publisher
  std::uint64_t reports = 0;
  std::uint64_t failed = 0;  // publishes and requests of peers that the event did not hit
  // Those of all peers, except for no_such_group before a publisher's first success.
  std::uint64_t failed_anywhere = 0;
  Duration longest_delay = {};
  Duration catch_up_time = {};  // the longest delay, without the time until the peer's return
  Findings findings = {};       // broken guarantees, such as a loss without a report
};

Outcome run(const Combination& combination, std::uint64_t seed, std::ostream* trace = nullptr);

}  // namespace canopy::sim::failures
