#include "overlay/scribe/plan/plan_table.hpp"

#include <algorithm>

#include "base/find.hpp"

namespace canopy::scribe {
namespace {

constexpr std::size_t streams_per_group_max = 8;

}  // namespace

PlanStream* GroupPlans::find(std::uint64_t stream) {
  return find_by(streams, stream, &PlanStream::id);
}

GroupPlans* PlanTable::find(const Id& group) {
  const auto found = plans.find(group);
  if (found == plans.end()) return nullptr;
  const Group* place = groups_.find(group);
  return place && place->has_plans ? &found->second : nullptr;
}

PlanStream* PlanTable::find(const Id& group, std::uint64_t stream) {
  GroupPlans* all = find(group);
  return all ? all->find(stream) : nullptr;
}

PlanStream* PlanTable::add(const Id& group, std::uint64_t stream, std::uint32_t stripes) {
  // An entry may be left from an earlier stay in the tree.
  if (!find(group)) plans.erase(group);
  const auto known = plans.find(group);
  if (known == plans.end() ? plans.size() >= core_.config.planned_groups_max
                           : known->second.streams.size() >= streams_per_group_max)
    return nullptr;
  groups_.find(group)->has_plans = true;
  PlanStream& added = plans[group].streams.emplace_back(group, stream, stripes, chunk_bytes);
  added.chunk_at = core_.now();
  added.active_at = added.chunk_at;
  wake_at(core_.now() + times().review);
  return &added;
}

void PlanTable::wake_at(MonoTime deadline) {
  wake = std::min(wake, deadline);
  core_.wake_at(wake);
}

}  // namespace canopy::scribe
