// Runs the catalogue's statements on PostgreSQL, on a worker thread.
#pragma once

#include "storage/dispatch/catalogue_store.hpp"
#include "storage/dispatch/thread_loop.hpp"
#include "storage/postgres/catalogue_tables.hpp"

namespace canopy::routing {

class PostgresCatalogueStore final : public CatalogueStore {
 public:
  explicit PostgresCatalogueStore(postgres::CatalogueTables& tables) : tables_(tables) {}

  void post(Loop::Task task) override { worker_.post(std::move(task)); }
  void stop() override { worker_.stop(); }

  placement::Pools pools() override { return tables_.pools(); }
  std::optional<queue::Home> find(const queue::QueueName& name) override {
    return tables_.find(name);
  }
  queue::Home propose(const queue::QueueName& name, const queue::Home& home) override {
    return tables_.propose(name, home);
  }
  void erase(const queue::QueueName& name, const std::string& pool) override {
    tables_.erase(name, pool);
  }

 private:
  postgres::CatalogueTables& tables_;
  Worker worker_{"canopy-catalog"};
};

}  // namespace canopy::routing
