// Changes the set of pools and moves queues between them. Calls block, must not be made on the
// loop, and throw CommandFailed, postgres::Error or Interrupted. All can safely be repeated.
#pragma once

#include "gateway/cluster/cluster_parts.hpp"

namespace canopy::routing {

std::string describe_loss(const std::string& pool, const std::vector<QueueName>& names);

class PoolAdmin {
 public:
  struct Moved {
    std::uint64_t queues = 0;  // each shard counts
    Duration longest_pause{};
  };
  struct Registered {
    std::uint64_t entries = 0;
    std::set<QueueName> conflicts;  // the catalogue has another home for these
    bool has_arrivals = false;
  };

  explicit PoolAdmin(ClusterParts& parts) : parts_(parts) {}

  void add(const std::string& name, placement::PoolInfo pool);
  void set_weight(const std::string& pool, std::uint32_t weight);
  void set_zone(const std::string& pool, const std::string& zone);
  // An empty pool removes the pin.
  void pin(const queue::AccountId& account, const std::string& pool);
  void remove(const std::string& pool);
  // Gives up what was in earlier data directories of this pool's gateway.
  void forget(const std::string& pool);
  // Removes an absent gateway of which no queue is known. Fails for any other pool.
  void forget_empty(const std::string& pool);

  Moved migrate(const QueueName& name, const std::string& pool, const Migrator::Progress& progress);
  // Moves what it can before it reports twins, which must stay unless they are deleted.
  Moved drain(const std::string& pool, bool delete_twins, const Migrator::Progress& progress);

  // Enters the queues of all pools in the catalogue.
  Registered rebuild(const Migrator::Progress& progress);
  // Does that for this gateway's embedded store.
  void register_embedded_store();

 private:
  postgres::CatalogueTables& tables();
  placement::Pools current_pools();
  placement::PoolInfo require(const std::string& pool);
  void require_database(const std::string& pool);
  void require_unpinned(const std::string& pool);
  void require_empty(const std::string& pool);
  bool is_available(const PartitionId& partition);
  bool is_unused_store(const std::string& pool);
  bool is_hidden_twin(const QueueName& name, const PartitionId& partition);
  bool has_twin_in_ring(const QueueName& name, const PartitionId& partition);
  placement::Pools begin_drain(const std::string& pool);
  void seal(const std::string& pool, bool sealed);
  void enter(const PartitionId& partition, Registered& result);
  void let_gateways_catch_up();

  ClusterParts& parts_;
};

}  // namespace canopy::routing
