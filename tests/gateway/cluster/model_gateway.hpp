// A gateway in virtual time: the real routing, assembled as in gateway/cluster/cluster.cpp, on the
// model's database.
#pragma once

#include "gateway/cluster/model_pool.hpp"
#include "storage/dispatch/catalogue.hpp"
#include "storage/dispatch/export_sender.hpp"
#include "storage/dispatch/migrator.hpp"
#include "storage/dispatch/pool_watcher.hpp"
#include "storage/dispatch/router.hpp"

namespace canopy::routing {

class ModelGateway {
 public:
  struct Events {
    placement::Channel::Send send;  // the peer's incarnation is its GatewayId
    std::function<void(const QueueName&, const Home&)> moved;
    std::function<void(std::uint32_t partition, const queue::SendEntry&)> acknowledged;
  };

  ModelGateway(ModelWorld& world, GatewayId id, Safeguards safeguards, Events events);

 private:
  void attach(std::uint32_t index, const std::shared_ptr<ModelPartition>& partition);
  void detach(std::uint32_t index);

  const Events events_;
  std::map<std::uint32_t, std::shared_ptr<ExportSender>> export_senders_;

 public:
  VirtualLoop loop;
  LocalPartitions local{loop};
  Forwarder forwarder;
  Dispatcher dispatcher{loop, local, forwarder, std::chrono::seconds(20)};
  PoolWatcher watcher{loop, forwarder.channel(), dispatcher, placement::first_pool};
  ModelPool pool;
  Catalogue catalogue;
  Locator locator{loop, dispatcher, catalogue};
  Migrator migrator;
  Router router;
  bool is_isolated = false;  // from the other gateways
};

}  // namespace canopy::routing
