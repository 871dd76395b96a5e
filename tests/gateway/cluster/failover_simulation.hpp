// Runs three gateways on the model's database in virtual time. Clients use standard, FIFO, sharded
// and dead-letter queues, which migrate meanwhile. Gateways are killed, suspended and cut off, and
// frames and statements are lost. At a random commit the database stops, and comes back at a random
// earlier one. A seed determines the whole run.
#pragma once

#include <string>
#include <vector>

#include "gateway/cluster/model_pool.hpp"

namespace canopy::routing {

struct FailoverResult {
  // Each starts with its kind: damaged, undelivered, unreported, false alarm, homes or wrong error.
  std::vector<std::string> violations;
  std::size_t commits = 0;
  std::size_t acknowledged = 0;
  std::size_t missing = 0;  // acknowledged, but lost with the database's last commits
  std::size_t migrations = 0;
};

FailoverResult simulate_failover(std::uint64_t seed, Safeguards safeguards = {});

}  // namespace canopy::routing
