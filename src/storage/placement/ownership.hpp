// Decides which partitions of a pool a gateway should claim or hand over. Every gateway computes
// the same assignment from the same rows. Safety does not depend on that, only on waiting for a
// lease to expire and on the database's fencing. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/peer.hpp"
#include "base/time.hpp"

namespace canopy::placement {

// Identifies one run of a gateway. Never 0.
using GatewayId = std::uint64_t;

// Addresses stored in canopy.part may have a number after these fields, which is ignored.
struct GatewayAddress {
  GatewayId id = 0;
  PeerDescriptor peer;
};

struct PartitionState {
  std::uint32_t index = 0;
  std::uint64_t epoch = 0;  // raised by every claim
  std::uint64_t beat = 0;   // raised by every renewal of the lease
  Duration lease{};
  GatewayAddress owner;  // id 0: none
  std::string halted;    // why nobody may claim it
};

// Spreads partitions evenly with as few moves as possible. `owners` has the current owner of each.
std::vector<GatewayId> assign_owners(std::vector<GatewayId> owners,
                                     const std::vector<GatewayId>& candidates);

class Ownership {
 public:
  struct Plan {
    std::vector<PartitionState> claim;
    // These name this gateway as their owner. It may claim again any that it has closed.
    std::vector<PartitionState> own;
    std::map<std::uint32_t, GatewayId> hand_over;
  };

  explicit Ownership(GatewayId self) : self_(self) {}

  // `now` must not be earlier than the moment at which the rows were read. Candidates in the
  // pool's zone are preferred to all others.
  Plan plan(const std::vector<PartitionState>& partitions,
            const std::vector<GatewayAddress>& candidates, const std::string& zone, MonoTime now);
  // After a reconnection, owners get a whole lease to reconnect too.
  void restart_timers() { seen_.clear(); }

 private:
  struct Seen {
    std::uint64_t epoch = 0;
    std::uint64_t beat = 0;
    MonoTime since;
  };

  Duration unchanged_for(const PartitionState& partition, MonoTime now);

  const GatewayId self_;
  std::map<std::uint32_t, Seen> seen_;
};

}  // namespace canopy::placement
