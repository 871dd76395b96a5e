// The queues behind a gateway: its embedded partition, and in a cluster also the router and the
// partitions that it owns in PostgreSQL. Calls go to the router if there is one, and otherwise
// straight to the partition. Thread-safe once it has started.
#pragma once

#include <atomic>
#include <set>

#include "gateway/cluster/cluster.hpp"
#include "storage/partition/partition.hpp"

namespace canopy::node {

class QueueBackend final : public gateway::Service {
 public:
  // Like MakeExtensions. The pool is empty for the embedded partition.
  struct Site {
    std::string pool;                                       // empty for the embedded partition
    std::function<bool()> has_lease = [] { return true; };  // thread-safe
  };
  using MakePoolExtensions = std::function<Extensions(gateway::Service& local, const Site& site)>;

  // Throws StartError.
  QueueBackend(const std::shared_ptr<detail::NodeCore>& node,
               const boost::asio::any_io_executor& executor, const GatewayOptions& options);
  ~QueueBackend() override { stop(); }

  // Fills in the hooks that concern partitions. With local queues, only `declare` is used, before
  // this returns.
  void start(MakePoolExtensions make_extensions, routing::ClusterHooks hooks);

  // Replaces the cluster without a database by one that has it, while calls go on. They wait until
  // the embedded queues are in the catalogue. `cluster` must not have been started.
  void attach(std::unique_ptr<routing::Cluster> cluster, routing::ClusterHooks hooks);

  // Hands the partitions in PostgreSQL over to other gateways.
  void stop();

  void call(queue::Caller caller, queue::Action action,
            std::shared_ptr<gateway::Call> call) override;
  void call_all(std::vector<gateway::Ask>& asks) override;
  void cancelled(const std::shared_ptr<gateway::Call>& call) override;
  void give_back(queue::QueueName queue, std::vector<std::string> receipt_handles) override;
  std::string problem() const override;

  bool is_clustered() const { return cluster_ != nullptr; }
  // Null on a gateway that has PostgreSQL and no data directory.
  Partition* embedded() const { return embedded_.get(); }
  bool awaits_database() const { return is_clustered() && cluster_.load()->awaits_database(); }
  // Null without PostgreSQL, and while the gateway waits for it.
  routing::DefinitionCopies* definition_copies() const {
    return is_clustered() ? cluster_.load()->definition_copies() : nullptr;
  }

  GatewayFacts facts() const;

  // Summed over the partitions that this gateway has served.
  QueueService::Counters queue_counters() const;
  std::vector<Counter> storage_counters() const {
    return is_clustered() ? cluster_.load()->counters() : std::vector<Counter>();
  }

 private:
  gateway::Service& next() const;
  bool needs_no_routing(const queue::Action& action) const;
  void start_cluster(routing::ClusterHooks hooks);
  std::shared_ptr<Partition> open_partition(const std::string& pool, std::uint64_t epoch,
                                            routing::OpenStore open, routing::RoomProblem room,
                                            std::function<bool()> has_lease);

  QueueServiceOptions options_;
  const bool creates_on_first_use_;
  MakePoolExtensions make_extensions_;
  mutable std::mutex mutex_;
  std::set<Partition*> owned_;
  QueueService::Counters closed_;
  std::vector<std::unique_ptr<routing::Cluster>> clusters_;  // a retired one, and the current one
  std::atomic<routing::Cluster*> cluster_ = nullptr;
  std::unique_ptr<Partition> embedded_;
};

}  // namespace canopy::node
