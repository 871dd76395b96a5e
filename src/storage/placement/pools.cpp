#include "storage/placement/pools.hpp"

#include "base/crypto.hpp"

namespace canopy::placement {

std::uint64_t hash_name(const queue::QueueName& queue, std::string_view salt) {
  return sip_hash({}, (queue.account + '/' + queue.name + '/').append(salt));
}

PartitionId partition_in(const std::string& pool, std::uint32_t partitions,
                         const queue::QueueName& queue, const Penalties& penalties) {
  const auto penalty = [&](std::uint32_t index) {
    const auto found = penalties.find({pool, index});
    return found == penalties.end() ? 0U : found->second;
  };
  const auto first = static_cast<std::uint32_t>(hash_name(queue, "partition") % partitions);
  std::uint32_t best = first;
  for (std::uint32_t step = 1; step < partitions && penalty(best) > 0; ++step)
    if (const std::uint32_t index = (first + step) % partitions; penalty(index) < penalty(best))
      best = index;
  return {pool, best};
}

bool Pools::accepts(const std::string& pool, const queue::AccountId& account) const {
  const auto found = by_name.find(pool);
  if (found == by_name.end() || found->second.removed) return false;
  const auto pin = pins.find(account);
  return pin != pins.end() ? pin->second == pool : found->second.weight > 0;
}

std::optional<PartitionId> Pools::choose(const queue::QueueName& queue,
                                         const Penalties& penalties) const {
  std::map<std::uint64_t, std::string> by_weight_sum;
  std::uint64_t total = 0;
  for (const auto& [name, pool] : by_name)
    if (accepts(name, queue.account)) by_weight_sum[total += std::max(pool.weight, 1U)] = name;
  if (total == 0) return std::nullopt;
  const std::string& pool = by_weight_sum.upper_bound(hash_name(queue, "pool") % total)->second;
  return partition_in(pool, by_name.at(pool).partitions, queue, penalties);
}

}  // namespace canopy::placement
