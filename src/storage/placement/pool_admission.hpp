// Decides whether a gateway may join a further pool. No I/O.
//
// A copy of the first database lists the original's further pools. A gateway therefore joins one
// only if a gateway that is alive in its own first database uses it, or if nobody does. Once it has
// seen the pool at work for others, an empty pool means only that those are restarting.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "storage/placement/ownership.hpp"

namespace canopy::placement {

// When the registrations of a pool's gateways expire, in milliseconds. Every poll raises one.
using Renewals = std::map<GatewayId, std::uint64_t>;

class PoolAdmission {
 public:
  // `own` lists the gateways that are alive in the first database, unless that is unavailable.
  bool admits(const Renewals& users, const std::optional<std::set<GatewayId>>& own);

 private:
  Renewals strangers_;  // as first seen
  bool is_foreign_ = false;
};

}  // namespace canopy::placement
