// The catalogue's copies of the definitions of durable groups. A starting gateway reads them,
// because it cannot open the partitions until the leases of their previous owners expire.
//
// Thread-safe. Writes run in order on a worker thread, and are dropped with this object.
#pragma once

#include "storage/dispatch/thread_loop.hpp"
#include "storage/partition/service.hpp"
#include "storage/postgres/catalogue_tables.hpp"

namespace canopy::routing {

class DefinitionCopies {
 public:
  // Reads the copies. Throws postgres::Error.
  DefinitionCopies(postgres::CatalogueTables& tables, std::string cluster_uuid)
      : tables_(tables), cluster_uuid_(std::move(cluster_uuid)) {}

  const std::string& cluster_uuid() const { return cluster_uuid_; }
  // The copies that the constructor read, by group id. For one call.
  std::map<std::string, std::string> take_initial() { return std::move(initial_); }
  // An empty definition removes the copy. Without `call`, this only repairs a copy that is missing
  // or outdated, which it notices within 20 s.
  void save(std::string group, std::string definition, std::shared_ptr<gateway::Call> call);

 private:
  bool write(const std::string& group, const std::string& definition, bool only_repair);

  postgres::CatalogueTables& tables_;
  const std::string cluster_uuid_;
  std::map<std::string, std::string> initial_ = tables_.definitions();
  std::atomic<std::size_t> waiting_ = 0;
  // Of the worker:
  std::map<std::string, std::string> known_;
  MonoTime known_until_{};
  MonoTime away_until_{};
  Worker worker_{"canopy-groups"};
};

}  // namespace canopy::routing
