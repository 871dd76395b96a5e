// The database behind the catalogue. See storage/postgres/catalogue_tables.hpp for the statements,
// which block and throw postgres::Error.
#pragma once

#include "storage/dispatch/loop.hpp"
#include "storage/placement/pools.hpp"

namespace canopy::routing {

class CatalogueStore {
 public:
  virtual ~CatalogueStore() = default;

  // Runs tasks in order, where they may block.
  virtual void post(Loop::Task task) = 0;
  // Waits for the running task, and drops the others.
  virtual void stop() = 0;

  virtual placement::Pools pools() = 0;
  virtual std::optional<queue::Home> find(const queue::QueueName& name) = 0;
  virtual queue::Home propose(const queue::QueueName& name, const queue::Home& home) = 0;
  virtual void erase(const queue::QueueName& name, const std::string& pool) = 0;
};

}  // namespace canopy::routing
