#include "storage/placement/ownership.hpp"

#include <algorithm>

namespace canopy::placement {

namespace {
// How long the assigned gateway has before any other candidate claims a free partition.
constexpr Duration head_start = std::chrono::seconds(1);
}  // namespace

std::vector<GatewayId> assign_owners(std::vector<GatewayId> owners,
                                     const std::vector<GatewayId>& candidates) {
  if (candidates.empty()) return owners;
  std::map<GatewayId, std::ptrdiff_t> load;
  for (const GatewayId candidate : candidates)
    load[candidate] = std::ranges::count(owners, candidate);
  const auto count = [](const auto& entry) { return entry.second; };
  const auto give = [&](GatewayId& owner) {
    const auto idlest = std::ranges::min_element(load, {}, count);
    owner = idlest->first;
    ++idlest->second;
  };
  for (GatewayId& owner : owners)
    if (!load.contains(owner)) give(owner);
  while (true) {
    const auto [idlest, busiest] = std::ranges::minmax_element(load, {}, count);
    if (busiest->second - idlest->second <= 1) return owners;
    give(*std::ranges::find(owners, busiest->first));
    --busiest->second;
  }
}

Duration Ownership::unchanged_for(const PartitionState& partition, MonoTime now) {
  const Seen current{partition.epoch, partition.beat, now};
  Seen& seen = seen_.try_emplace(partition.index, current).first->second;
  if (seen.epoch != current.epoch || seen.beat != current.beat) seen = current;
  return now - seen.since;
}

Ownership::Plan Ownership::plan(const std::vector<PartitionState>& partitions,
                                const std::vector<GatewayAddress>& candidates,
                                const std::string& zone, MonoTime now) {
  const auto is_near = [&](const GatewayAddress& gateway) { return gateway.peer.zone == zone; };
  const bool any_near = !zone.empty() && std::ranges::any_of(candidates, is_near);
  std::vector<GatewayId> preferred;
  for (const GatewayAddress& candidate : candidates)
    if (!any_near || is_near(candidate)) preferred.push_back(candidate.id);
  const bool may_claim = std::ranges::count(candidates, self_, &GatewayAddress::id) > 0;

  std::vector<Duration> free_for;  // negative while a lease runs
  std::vector<GatewayId> owners;
  for (const PartitionState& partition : partitions) {
    free_for.push_back(unchanged_for(partition, now) -
                       (partition.owner.id != 0 ? partition.lease : Duration()));
    owners.push_back(free_for.back() < Duration() ? partition.owner.id : 0);
  }
  const std::vector<GatewayId> assigned = assign_owners(owners, preferred);

  Plan plan;
  for (std::size_t i = 0; i < partitions.size(); ++i) {
    if (owners[i] == self_ && assigned[i] != self_)
      plan.hand_over[partitions[i].index] = assigned[i];
    if (!may_claim || !partitions[i].halted.empty()) continue;
    if (owners[i] == self_) plan.own.push_back(partitions[i]);
    if (owners[i] == 0 && (assigned[i] == self_ || free_for[i] >= head_start))
      plan.claim.push_back(partitions[i]);
  }
  return plan;
}

}  // namespace canopy::placement
