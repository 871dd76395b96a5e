// The catalogue in the first pool: pools, pinned accounts, and the partition of each queue name.
//
// An entry only says where to ask. The partition knows whether the queue exists or has moved on,
// so entries stay after a deletion and may lag behind a migration. Thread-safe; calls block and
// throw Error.
#pragma once

#include <set>
#include <span>

#include "storage/placement/pools.hpp"
#include "storage/postgres/database.hpp"

namespace canopy::postgres {

class CatalogueTables {
 public:
  CatalogueTables(const std::string& url, const std::string& client)
      : database_(std::make_shared<Servers>(url), client) {}

  Database& database() { return database_; }

  placement::Pools pools();
  // Returns false, and changes nothing, if a pool of this name exists.
  bool add_pool(const std::string& name, const placement::PoolInfo& pool);
  void set_weight(const std::string& pool, std::uint32_t weight);
  void set_zone(const std::string& pool, const std::string& zone);
  void remove_pool(const std::string& pool);
  // An empty pool removes the pin.
  void pin(const queue::AccountId& account, const std::string& pool);

  std::optional<queue::Home> find(const queue::QueueName& name);
  // Stores the home unless the entry has the same or a later generation. Returns the entry.
  queue::Home propose(const queue::QueueName& name, const queue::Home& home);
  // Proposes one partition for many names. Returns those whose entries name another.
  std::set<queue::QueueName> propose_all(std::span<const queue::op::NameInfo> names,
                                         const queue::PartitionId& partition);
  // Removes the entry if it names this pool.
  void erase(const queue::QueueName& name, const std::string& pool);

  // The encoded definitions of durable groups, by group id. Storing an empty one removes it.
  std::map<std::string, std::string> definitions();
  void set_definition(const std::string& group, const std::string& definition);

 private:
  Database database_;
};

}  // namespace canopy::postgres
