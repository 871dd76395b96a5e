#include "storage/dispatch/pool_set.hpp"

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
    options.servers = nullptr;
  }
  postgres::Pool::Events events{
      [this, name](const postgres::PoolView& view) {
        loop_.post([this, name, view] { updated(name, view); });
      },
      [this, name](const auto& ownership) {
        serve_({name, ownership->claim().partition}, ownership);
      },
      [this, name, admission = placement::PoolAdmission()](const auto& users) mutable {
        const std::lock_guard lock(mutex_);
        return name == first_.name || admission.admits(users, alive_in_first_);
      }};
  members_[name] = {std::make_shared<postgres::Pool>(options, counters_, std::move(events)),
                    options.uuid,
                    {},
                    std::make_shared<PoolWatcher>(loop_, forwarder_.channel(), dispatcher_, name)};
}

void PoolSet::updated(const std::string& name, const postgres::PoolView& view) {
  const auto found = members_.find(name);
  if (found == members_.end()) return;
  Member& member = found->second;
  member.view = view;
  member.watcher->update(view);
  member.pool->set_reachable(forwarder_.channel().reachable(loop_.now()));
  if (name != first_.name) return;
  const std::lock_guard lock(mutex_);
  alive_in_first_ = view.problem.empty() ? std::optional(member.watcher->alive()) : std::nullopt;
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
