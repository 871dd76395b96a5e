// The settings and counters that the parts of a pool share.
#pragma once

#include "base/text/counter_info.hpp"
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

#define CANOPY_POOL_COUNTER_FIELD(field, ...) std::atomic<std::uint64_t> field = 0;
#define CANOPY_POOL_COUNTERS(COUNTER)                                                        \
  COUNTER(commits, {"storage.commits", "Commits of log records and lease renewals."})        \
  COUNTER(slow_commits,                                                                      \
          {"storage.slow_commits", "Commits that took more than a third of the lease."})     \
  COUNTER(log_bytes, {"storage.log_bytes", "Bytes of log records committed to PostgreSQL."}) \
  COUNTER(claims, {"storage.claims", "Partitions that this gateway has claimed."})           \
  COUNTER(partitions_lost, {"storage.partitions_lost",                                       \
                            "Partitions taken from this gateway after its lease expired."})  \
  COUNTER(errors, {"storage.errors", "Failed connections and statements of the log writers."})

// Shared by the pools of a gateway.
struct PoolCounters {
  CANOPY_POOL_COUNTERS(CANOPY_POOL_COUNTER_FIELD)
};

}  // namespace canopy::postgres
