// Decides what is wrong with each partition. `canopy storage ls`, the gateway's readiness, its
// metrics and the assessment all ask here. Runs on the loop.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "node/diagnostics/gateway_facts.hpp"
#include "storage/dispatch/pool_set.hpp"

namespace canopy::routing {

struct ClusterParts;

class StorageHealth {
 public:
  struct Verdict {
    bool available = true;  // a full partition is, but has a problem
    std::string problem = {};
    std::string detail = {};  // what the database said, which only the operator may see

    std::string whole_problem() const { return detail.empty() ? problem : problem + ": " + detail; }
  };

  explicit StorageHealth(ClusterParts& parts) : parts_(parts) {}

  // The partitions that this gateway serves.
  void attach(const PartitionId& id, const gateway::Service& service) { served_[id] = &service; }
  void detach(const PartitionId& id) { served_.erase(id); }

  // Notes which leases have been renewed. Call it several times a second.
  void watch_leases();

  Verdict verdict(const PartitionId& id) const;
  std::vector<node::PoolFacts> pools() const;

 private:
  struct Renewal {
    std::uint64_t epoch = 0;
    std::uint64_t beat = 0;
    MonoTime overdue = {};
  };

  const postgres::PoolView* view_of(const std::string& pool) const;
  bool is_changing_hands(const PartitionId& id) const;
  std::string problem_of_store(const PartitionId& id) const;

  ClusterParts& parts_;
  std::map<PartitionId, const gateway::Service*> served_;
  std::map<PartitionId, Renewal> renewals_;
  std::map<PartitionId, MonoTime> handover_ends_;
};

}  // namespace canopy::routing
