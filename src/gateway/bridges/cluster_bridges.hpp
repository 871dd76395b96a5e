// The bridges of a cluster. Each runs at the owner of its queue's partition, and requests to add,
// remove and list them are routed there.
#pragma once

#include <set>

#include "gateway/bridges/bridges.hpp"
#include "storage/partition/partition.hpp"

namespace canopy::detail {

class ClusterBridges final : public BridgeSet, public std::enable_shared_from_this<ClusterBridges> {
 public:
  static constexpr const char* extension = "bridges";

  ClusterBridges(NodeRef node, boost::asio::any_io_executor executor, gateway::Service& router,
                 gateway::Place place, std::string cluster, std::shared_ptr<BacklogMark> mark)
      : node_(std::move(node)),
        executor_(std::move(executor)),
        place_(std::move(place)),
        cluster_(std::move(cluster)),
        mark_(std::move(mark)),
        waiting_(std::make_shared<WaitingBridges>(cluster_, mark_)),
        all_queues_(router),
        router_(&router) {}

  // Runs the bridges of one partition. It must not outlive this object.
  std::unique_ptr<node::Extension> make_extension(gateway::Service& local);
  // The bridges of partitions that open while `pause` exists keep it until they listen.
  void share(const std::shared_ptr<PublishPause>& pause) { pause_ = pause; }
  // Starts and ends bridges whose queues have migrated: here, or at the owner of one queue.
  void reconcile();
  void reconcile_at(const queue::QueueName& queue);

  void add(GroupName group, const std::string& queue, std::optional<ReplayStart> from,
           Completion<BridgeInfo> done) override;
  void remove(GroupName group, const std::string& queue, UnstoredMessages unstored,
              Completion<> done) override;
  void list(Completion<std::vector<BridgeInfo>> done) override;
  void set_tokens(node::BridgeTokens tokens) override;
  BridgeCounts counted() const override;
  std::set<GroupName> close() override;
  bool drain(std::chrono::steady_clock::time_point deadline) override;
  void stop(std::chrono::steady_clock::time_point deadline) override;

 private:
  class OfPartition;
  struct Order;
  using Done = std::function<void(boost::system::error_code, std::vector<BridgeInfo>)>;

  void send(const std::optional<queue::QueueName>& queue, const Order& order, const Done& done);
  void send_for_backlog(const WaitingBridges::Ticket& ticket, const Order& order);

  const NodeRef node_;
  const boost::asio::any_io_executor executor_;
  const gateway::Place place_;
  const std::string cluster_;
  const std::shared_ptr<BacklogMark> mark_;
  const std::shared_ptr<WaitingBridges> waiting_;
  gateway::Service& all_queues_;  // for the partitions' bridges, which stop with this object

  mutable std::mutex mutex_;
  gateway::Service* router_;  // null once stopped
  node::BridgeTokens tokens_;
  std::set<std::shared_ptr<Bridges>> running_;
  std::weak_ptr<PublishPause> pause_;
  bool is_closed_ = false;
  BridgeCounts counted_before_;  // in partitions that are closed
};

}  // namespace canopy::detail
