// A sharded queue is its own first shard. Shard N > 0 is the hidden queue "N#NAME", which shares
// the queue's ARN and is placed and migrated like any other queue.
#pragma once

#include <charconv>
#include <string>

#include "storage/queue/api/actions.hpp"

namespace canopy::queue {

inline constexpr char shard_separator = '#';
inline constexpr std::uint32_t shards_max = 100;

inline bool is_shard(const QueueName& queue) {
  return queue.name.find(shard_separator) != std::string::npos;
}

inline QueueName shard_name(QueueName queue, std::uint64_t shard) {
  if (shard > 0) queue.name.insert(0, std::to_string(shard) + shard_separator);
  return queue;
}

inline QueueName unsharded(QueueName queue) {
  if (is_shard(queue)) queue.name.erase(0, queue.name.find(shard_separator) + 1);
  return queue;
}

inline std::uint64_t shard_index(const QueueName& queue) {
  std::uint64_t index = 0;
  if (is_shard(queue))
    std::from_chars(queue.name.data(), queue.name.data() + queue.name.size(), index);
  return index;
}

}  // namespace canopy::queue
