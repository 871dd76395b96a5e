#include "routing/pool_set.hpp"

namespace canopy::routing {

void PoolSet::follow(const placement::Pools& pools) {
  if (closed_) return;
  for (const auto& [name, info] : pools.by_name) {
    if (placement::is_embedded(name)) continue;
    const auto member = members_.find(name);
    if (member != members_.end() && name != first_.name &&
        (info.removed || info.uuid != member->second.uuid)) {
      for (const auto& partition : member->second.view.partitions)
        dispatcher_.set_owner({name, partition.index}, {}, "has been removed");
      closing_.push_back(std::async(
          std::launch::async, [pool = std::move(member->second.pool)]() mutable { pool.reset(); }));
      members_.erase(member);
    }
    if (info.removed) continue;
    if (!members_.contains(name)) connect(name, info);
    members_.at(name).pool->set_zone(info.zone);
  }
}

void PoolSet::connect(const std::string& name, const placement::PoolInfo& info) {
  postgres::PoolOptions options = first_;
  if (name != first_.name) {
    options.name = name;
    options.url = info.url;
    options.uuid = info.uuid;
  }
  postgres::Pool::Events events{[this, name](const postgres::PoolView& view) {
                                  loop_.post([this, name, view] { updated(name, view); });
                                },
                                [this, name](const auto& tenure) {
                                  serve_({name, tenure->claim().partition}, tenure);
                                }};
  members_[name] = {
      std::make_shared<postgres::Pool>(options, counters_, std::move(events)), options.uuid, {}};
}

void PoolSet::updated(const std::string& name, const postgres::PoolView& view) {
  const auto member = members_.find(name);
  if (member == members_.end()) return;
  member->second.view = view;
  for (const placement::PartitionState& partition : view.partitions) {
    const char* problem = view.problem.empty() ? "" : "is unavailable, because its database is";
    dispatcher_.set_owner({name, partition.index}, partition.owner,
                          partition.halted.empty() ? problem : "is halted after a loss of data");
  }
  const MonoTime now = net::mono_now();
  for (const GatewayAddress& gateway : view.gateways) forwarder_.channel().watch(gateway, now);
  if (view.problem.empty())
    for (const GatewayAddress& gateway : view.gateways_with_store)
      dispatcher_.set_owner(placement::embedded_partition(gateway.peer.name), gateway);
  member->second.pool->set_reachable(forwarder_.channel().reachable(now));
}

void PoolSet::close() {
  Members leaving;
  loop_.run([&] {
    closed_ = true;
    leaving.swap(members_);
  });
  for (const auto& [name, member] : leaving) member.pool->leave();
  leaving.clear();
  closing_.clear();
}

}  // namespace canopy::routing
