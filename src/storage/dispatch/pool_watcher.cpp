#include "storage/dispatch/pool_watcher.hpp"

namespace canopy::routing {

void PoolWatcher::update(const postgres::PoolView& view) {
  note_renewals(view.renewals);
  const MonoTime now = loop_.now();
  for (const GatewayAddress& gateway : view.gateways)
    if (alive_.contains(gateway.id)) channel_.watch(gateway, now);

  for (const placement::PartitionState& partition : view.partitions) {
    const char* problem = view.problem.empty() ? "" : "is unavailable: its database cannot be used";
    dispatcher_.set_owner({pool_, partition.index}, partition.owner,
                          partition.halted.empty() ? problem : "is halted after a loss of data");
  }

  if (!view.problem.empty()) return;
  for (const GatewayAddress& gateway : view.gateways_with_store)
    if (alive_.contains(gateway.id))
      dispatcher_.set_owner(placement::embedded_partition(gateway.peer.name), gateway);
}

void PoolWatcher::note_renewals(const std::map<GatewayId, std::uint64_t>& renewals) {
  std::erase_if(alive_, [&](GatewayId id) { return !renewals.contains(id); });
  for (const auto& [id, renewal] : renewals)
    if (const auto before = renewals_.find(id);
        before != renewals_.end() && before->second != renewal)
      alive_.insert(id);
  renewals_ = renewals;
}

}  // namespace canopy::routing
