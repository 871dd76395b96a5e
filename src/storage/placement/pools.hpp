// The pools of a cluster, and the choice of a partition for a queue. No I/O.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "storage/queue/format/partition_ops.hpp"

namespace canopy::placement {

using queue::Home;
using queue::PartitionId;

// The pool that --storage names. It also holds the catalogue.
inline constexpr const char* first_pool = "default";

// A gateway's embedded store is a pool with one partition.
inline PartitionId embedded_partition(const std::string& peer) { return {"peer:" + peer, 0}; }
inline bool is_embedded(std::string_view pool) { return pool.starts_with("peer:"); }

struct PoolInfo {
  std::string url;
  std::string uuid;
  std::uint32_t partitions = 1;
  std::uint32_t weight = 0;
  std::string zone;
  bool removed = false;
};

// How undesirable partitions are, for a shard that should not share an owner with its siblings.
using Penalties = std::map<PartitionId, unsigned>;

struct Pools {
  std::map<std::string, PoolInfo> by_name;
  std::map<queue::AccountId, std::string> pins;

  // The account's pool, or else one drawn by weight. Nothing if all weights are 0.
  std::optional<PartitionId> choose(const queue::QueueName& queue,
                                    const Penalties& penalties = {}) const;
  // Whether new queues of the account may go there.
  bool accepts(const std::string& pool, const queue::AccountId& account) const;
};

// Ignores the region, so that a partition can tell in which other regions a name exists.
PartitionId partition_in(const std::string& pool, std::uint32_t partitions,
                         const queue::QueueName& queue, const Penalties& penalties = {});

// A stable hash of the queue's account and name.
std::uint64_t hash_name(const queue::QueueName& queue, std::string_view salt);

}  // namespace canopy::placement
