// The rule of delivery: an acknowledged message reaches each subscriber, or that subscriber is
// told.
//
// A report covers only messages that were sent before it, and no more than its count. A report of
// unknown size needs a failure that explains it. The members of a queue group count as one
// subscriber, and so do the takers of a group's to-one messages. The checker also applies what the
// manual promises about duplicates, order, access and replies. src/sim/README.md lists the rules
// and their exemptions.
//
// It sees only a ClientHistory, which must end after all faults have healed and all subscribers
// have caught up.
#pragma once

#include <cstdint>

#include "sim/check/checkers.hpp"

namespace canopy::sim {

struct ClientHistory;

// For this long after a failure has ended, only the guarantees for failures apply. The slowest
// repair is the expiry of a dead peer's entries in the interest table.
inline constexpr Duration failure_aftermath = std::chrono::seconds(45);

// What became of each pair of an acknowledged message and a subscriber that was to get it.
struct DeliveryTally {
  std::uint64_t delivered = 0;
  std::uint64_t counted = 0;     // covered by a report with a count
  std::uint64_t told = 0;        // covered by a report of unknown size
  std::uint64_t exempt = 0;      // lost in a way that the manual states
  std::uint64_t not_judged = 0;  // the subscriber ended before the message or report was due
  std::uint64_t promised = 0;    // of all these, those that check_streams() requires to arrive

  DeliveryTally& operator+=(const DeliveryTally& other);
};

Findings check_guarantees(const ClientHistory& history, DeliveryTally& tally);

}  // namespace canopy::sim
