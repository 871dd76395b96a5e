// The queues behind a gateway: its embedded partition, and in a cluster also the router and the
// partitions that it owns in PostgreSQL. Thread-safe once it has started.
#pragma once

#include <set>

#include "routing/cluster.hpp"
#include "service/partition.hpp"

namespace canopy::node {

class QueueBackend {
 public:
  // Throws StartError.
  QueueBackend(const std::shared_ptr<detail::NodeCore>& node,
               const boost::asio::any_io_executor& executor, const GatewayOptions& options);
  ~QueueBackend() { stop(); }

  // Fills in the hooks that concern partitions. With local queues, only `declare` is used, before
  // this returns.
  void start(MakeExtensions make_extensions, routing::ClusterHooks hooks);

  // Hands the partitions in PostgreSQL over to other gateways.
  void stop();

  bool is_clustered() const { return cluster_ != nullptr; }
  gateway::Service& service() const {
    return cluster_ ? static_cast<gateway::Service&>(*cluster_) : *embedded_;
  }
  // Null on a gateway that has PostgreSQL and no data directory.
  Partition* embedded() const { return embedded_.get(); }
  // Null without PostgreSQL.
  routing::DefinitionCopies* definition_copies() const {
    return cluster_ ? cluster_->definition_copies() : nullptr;
  }

  // Summed over the partitions that this gateway has served.
  QueueService::Counters queue_counters() const;
  std::vector<Counter> storage_counters() const {
    return cluster_ ? cluster_->counters() : std::vector<Counter>();
  }

 private:
  std::shared_ptr<gateway::Service> open_partition(std::uint64_t epoch, routing::OpenStore open);

  QueueServiceOptions options_;
  MakeExtensions make_extensions_;
  mutable std::mutex mutex_;
  std::set<Partition*> owned_;
  QueueService::Counters closed_;
  std::unique_ptr<routing::Cluster> cluster_;
  std::unique_ptr<Partition> embedded_;
};

}  // namespace canopy::node
