#include "gateway/cluster/storage_health.hpp"

#include <fmt/format.h>

#include "gateway/cluster/cluster_parts.hpp"

namespace canopy::routing {

void StorageHealth::watch_leases() {
  constexpr Duration grace = std::chrono::seconds(3);
  if (!parts_.pools) return;
  for (const auto& [name, member] : parts_.pools->members()) {
    for (const placement::PartitionState& state : member.view.partitions) {
      if (parts_.dispatcher->is_available({name, state.index}))
        handover_ends_[{name, state.index}] = parts_.loop.now() + grace;
      Renewal& seen = renewals_[{name, state.index}];
      if (seen.epoch != state.epoch || seen.beat != state.beat)
        seen = {state.epoch, state.beat, parts_.loop.now() + state.lease + grace};
    }
  }
}

const postgres::PoolView* StorageHealth::view_of(const std::string& pool) const {
  if (!parts_.pools) return nullptr;
  const auto found = parts_.pools->members().find(pool);
  return found == parts_.pools->members().end() ? nullptr : &found->second.view;
}

// A pool's partitions share one disk, so if one is full, those of other owners are too.
std::string StorageHealth::problem_of_store(const PartitionId& id) const {
  if (const auto own = served_.find(id); own != served_.end()) return own->second->problem();
  const auto sibling = served_.lower_bound({id.pool, 0});
  if (sibling == served_.end() || sibling->first.pool != id.pool) return {};
  return sibling->second->is_full() ? sibling->second->problem() : "";
}

// Calls wait while a partition that has just been served is without an owner, or is being opened.
bool StorageHealth::is_changing_hands(const PartitionId& id) const {
  const auto end = handover_ends_.find(id);
  const auto owner = parts_.dispatcher->owner(id).id;
  return end != handover_ends_.end() && parts_.loop.now() < end->second &&
         (owner == 0 || owner == parts_.forwarder->self());
}

// An owner that answers this gateway may still be unable to commit.
StorageHealth::Verdict StorageHealth::verdict(const PartitionId& id) const {
  const postgres::PoolView* view = view_of(id.pool);
  // This gateway's own partitions answer from memory until their leases end.
  if (view != nullptr && !view->problem.empty() && !view->has_wrong_clock &&
      (view->lacks_connections || !parts_.local.serves(id)))
    return {false,
            view->lacks_connections
                ? fmt::format("the database of pool {} refuses connections", id.pool)
                : fmt::format("the database of pool {} is unavailable", id.pool),
            view->problem};
  if (view != nullptr && id.index < view->partitions.size() &&
      !view->partitions[id.index].halted.empty())
    return {false, to_string(id) + " is halted after a loss of data",
            view->partitions[id.index].halted};
  if (!parts_.dispatcher->is_available(id) && !is_changing_hands(id))
    return {false, parts_.dispatcher->why_unavailable(id)};
  if (const auto renewal = renewals_.find(id); renewal != renewals_.end() &&
                                               renewal->second.overdue < parts_.loop.now() &&
                                               !parts_.local.serves(id))
    return {false, fmt::format("the owner of {} does not renew its lease, as when the database "
                               "has no standby and cannot commit",
                               to_string(id))};
  return {true, problem_of_store(id)};
}

std::vector<node::PoolFacts> StorageHealth::pools() const {
  std::vector<node::PoolFacts> all;
  for (const PartitionId& id : parts_.directory().partitions()) {
    const postgres::PoolView* view = view_of(id.pool);
    if (id.index == 0) {
      all.push_back({.name = id.pool, .is_embedded = placement::is_embedded(id.pool)});
      if (view != nullptr) {
        all.back().problem = view->problem;
        all.back().warning = view->warning;
        all.back().warning_remedy = view->warning_remedy;
      }
    }
    node::PoolFacts& pool = all.back();
    ++pool.partitions;
    const Verdict state = verdict(id);
    if (state.problem.empty()) continue;
    if (pool.troubled++ == 0) pool.partition_problem = state.whole_problem();
    if (pool.halted.empty() && pool.problem.empty() && !state.detail.empty())
      pool.halted = state.whole_problem();
  }
  return all;
}

}  // namespace canopy::routing
