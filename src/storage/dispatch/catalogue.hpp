// The directory of a cluster on PostgreSQL. While the first pool is away, lookups fail at once and
// the last known pools stay in force.
#pragma once

#include "storage/dispatch/catalogue_store.hpp"
#include "storage/dispatch/directory.hpp"

namespace canopy::routing {

class Catalogue final : public Directory {
 public:
  // `refreshed` is called on the loop twice a second. Throws postgres::SetupError.
  Catalogue(Loop& loop, Dispatcher& dispatcher, std::unique_ptr<CatalogueStore> store,
            PartitionId embedded, Loop::Task refreshed);
  ~Catalogue() override { store_->stop(); }

  const placement::Pools& pools() const override { return pools_; }
  PartitionId fallback(const QueueName& name) const override;
  void find(const QueueName& name, Found found) override;
  void reserve(const QueueName& name, const placement::Penalties& penalties, Found found) override;
  void record(const QueueName& name, const Home& home) override;
  const std::map<QueueName, op::NameInfo>* known_queues(
      const PartitionId& /*partition*/) const override {
    return nullptr;
  }
  std::set<QueueName> twins() const override {
    return is_registered_ ? twins_ : std::set<QueueName>();
  }

  void set_pools(placement::Pools pools);
  // This gateway serves its own queues of these names for as long as they exist.
  void set_twins(std::set<QueueName> twins) {
    twins_ = std::move(twins);
    is_registered_ = true;
  }
  // Until set_twins(), any of this gateway's queues may be a twin.
  void set_unregistered(std::set<QueueName> names) {
    if (!is_registered_) twins_ = std::move(names);
  }

 private:
  void query(std::function<Lookup()> statements, Found found);
  placement::Pools read_pools();
  void refresh();
  void note_outage(const std::exception& error);
  bool serves_twin(const QueueName& name) const;
  void find_twin(const QueueName& name, Found found, Loop::Task gone);
  void reconsider(const QueueName& name, const Home& entry, const placement::Penalties& penalties,
                  Found found);

  Loop& loop_;
  Dispatcher& dispatcher_;
  const std::unique_ptr<CatalogueStore> store_;
  const PartitionId embedded_;
  const Loop::Task refreshed_;
  placement::Pools pools_;
  std::set<QueueName> twins_;
  bool is_registered_ = false;
  std::atomic<bool> away_ = false;
};

}  // namespace canopy::routing
