// The directory of a cluster on PostgreSQL. Its statements run on a worker thread. While the
// first pool is away, lookups fail at once and the last known pools stay in force.
#pragma once

#include "postgres/catalogue_tables.hpp"
#include "routing/directory.hpp"

namespace canopy::routing {

class Catalogue final : public Directory {
 public:
  // `refreshed` is called on the loop twice a second. Throws postgres::Error.
  Catalogue(Loop& loop, Dispatcher& dispatcher, postgres::CatalogueTables& tables,
            PartitionId embedded, Loop::Task refreshed);

  const placement::Pools& pools() const override { return pools_; }
  PartitionId fallback(const QueueName& name) const override;
  void find(const QueueName& name, Found found) override;
  void reserve(const QueueName& name, const placement::Penalties& penalties, Found found) override;
  void record(const QueueName& name, const Home& home) override;
  const std::map<QueueName, op::NameInfo>* known_queues(
      const PartitionId& /*partition*/) const override {
    return nullptr;
  }
  std::set<QueueName> twins() const override { return twins_; }

  void set_pools(placement::Pools pools);
  void set_twins(std::set<QueueName> twins) { twins_ = std::move(twins); }

 private:
  void query(std::function<Lookup()> statements, Found found);
  placement::Pools read_pools();
  void refresh();
  void reconsider(const QueueName& name, const Home& entry, const placement::Penalties& penalties,
                  Found found);

  Loop& loop_;
  Dispatcher& dispatcher_;
  postgres::CatalogueTables& tables_;
  const PartitionId embedded_;
  const Loop::Task refreshed_;
  placement::Pools pools_;
  std::set<QueueName> twins_;
  std::atomic<bool> away_ = false;
  Worker worker_{"canopy-catalog"};
};

}  // namespace canopy::routing
