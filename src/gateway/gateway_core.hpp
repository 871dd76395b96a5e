// What a Gateway owns: the queue service on its thread, the HTTP server in front
// of it, and the bridges from groups into it.
//
// Thread-safe but for constructor and destructor.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <string>

#include <canopy/gateway.hpp>

#include "base/certificate_term.hpp"
#include "base/process.hpp"
#include "gateway/bridges/cluster_bridges.hpp"
#include "gateway/cluster/storage_calls.hpp"
#include "gateway/durable_storage.hpp"
#include "gateway/gateway_health.hpp"
#include "gateway/log_usage.hpp"
#include "gateway/queue_backend.hpp"
#include "gateway/topic_runtime.hpp"

namespace canopy::gateway {
class HttpServer;
class TlsContext;
struct Shared;
}  // namespace canopy::gateway

namespace canopy::detail {

class NodeCore;

class GatewayCore {
 public:
  // Throws StartError.
  GatewayCore(std::shared_ptr<NodeCore> node, boost::asio::any_io_executor executor,
              GatewayOptions options);
  ~GatewayCore();

  std::string url() const;
  bool durable() const;
  std::string problem() const { return queues_->problem(); }
  // What a copy of the data directory lacks, for people; empty if it has all queues.
  std::string backup_omission() const;
  void reload_credentials();
  void reload_certificate();
  CertificateTerm certificate_term() const;
  const gateway::TlsContext* tls() const;  // null without a certificate
  bool drain(std::chrono::milliseconds time_max);
  std::vector<Counter> counters() const;
  // Both complete on another thread, or not at all if the gateway or the node is closing.
  void measure_logs(std::function<void(node::LogUsage)> done) const;
  void measure_topics(std::function<void(topic::TrafficReport)> done) const {
    topics_->measure(std::move(done));
  }
  void with_store(const node::QueueService::UseStore& use) {
    if (queues_->embedded() == nullptr) return use(nullptr);
    queues_->embedded()->queues().with_store(use);
  }

  // For what asks the queues from within the process.
  gateway::Shared& shared() noexcept;
  std::shared_ptr<BridgeSet> bridges() const;

  const HomeProcess home;

 private:
  node::Extensions make_extensions(gateway::Service& local, const node::QueueBackend::Site& site);
  void announce_url(std::string url) const;
  void declare(gateway::Service& service) const;
  void start_local_queues();
  void start_local_bridges(const std::shared_ptr<PublishPause>& pause);
  void start_cluster(const std::shared_ptr<PublishPause>& pause);
  routing::ClusterHooks cluster_hooks();
  void attach_storage(const routing::AttachRequest& request);
  bool settle_publishes(std::chrono::steady_clock::time_point deadline);
  void stop_bridges();
  void start_health();
  gateway::Place default_place();

  const std::shared_ptr<NodeCore> node_;  // holds the data directory's lock
  const boost::asio::any_io_executor executor_;
  const GatewayOptions options_;
  std::atomic<bool> stopping_ = false;
  std::mutex drain_mutex_;  // for the next two
  std::chrono::steady_clock::time_point settling_end_;
  std::future<void> publishes_settled_;
  std::mutex attach_mutex_;                    // held while a database is being attached
  std::shared_ptr<BacklogMark> backlog_mark_;  // null if nothing is stored
  // One of the two exists. The bridges stop first, but must outlive the partitions.
  std::shared_ptr<Bridges> local_bridges_;
  std::shared_ptr<ClusterBridges> cluster_bridges_;
  node::MakeExtensions make_topics_;
  std::unique_ptr<node::QueueBackend> queues_;
  std::unique_ptr<node::TopicRuntime> topics_;  // stops before the queues
  std::unique_ptr<gateway::HttpServer> server_;
  std::unique_ptr<node::DurableStorage> durable_groups_;
  std::shared_ptr<node::GatewayHealth> health_;
};

}  // namespace canopy::detail
