// The settings and counters that the parts of a pool share.
#pragma once

#include "storage/placement/ownership.hpp"
#include "storage/postgres/durability.hpp"
#include "storage/postgres/servers.hpp"

namespace canopy::postgres {

struct PoolOptions {
  std::string name;
  std::string url;
  std::string uuid;  // that the database must have
  placement::GatewayAddress self;
  Duration lease{};
  Durability durability = Durability::standby;
  bool forward_only = false;
  bool has_store = false;  // the gateway also has an embedded store
  // Those of the URL, if the catalogue is to follow the pool's choice among them.
  std::shared_ptr<Servers> servers = {};
};

// Shared by the pools of a gateway.
struct PoolCounters {
  std::atomic<std::uint64_t> commits = 0;
  std::atomic<std::uint64_t> slow_commits = 0;
  std::atomic<std::uint64_t> log_bytes = 0;
  std::atomic<std::uint64_t> claims = 0;
  std::atomic<std::uint64_t> partitions_lost = 0;
  std::atomic<std::uint64_t> errors = 0;
};

}  // namespace canopy::postgres
