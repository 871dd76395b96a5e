#include "storage/dispatch/pool_watcher.hpp"

namespace canopy::routing {

void PoolWatcher::update(const postgres::PoolView& view) {
  note_renewals(view.renewals);
  const MonoTime now = loop_.now();
  for (const GatewayAddress& gateway : view.gateways)
    if (alive_.contains(gateway.id)) channel_.watch(gateway, now);

  // An owner counts for the format even if it has not yet registered again after a failover. One
  // that was never seen registered is dead, like the owners in a restored dump.
  std::vector<GatewayAddress> readers = view.gateways;
  for (const placement::PartitionState& partition : view.partitions) {
    const char* problem = view.problem.empty() ? "" : "is unavailable: its database cannot be used";
    dispatcher_.set_owner({pool_, partition.index}, partition.owner,
                          partition.halted.empty() ? problem : "is halted after a loss of data");
    if (readers_.contains(partition.owner.id)) readers.push_back(partition.owner);
  }
  readers_.clear();
  for (const GatewayAddress& reader : readers) readers_.insert(reader.id);
  formats_.saw(readers, now);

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
