// The applications of a whole-peer seed that use daemons through the library's client. They come,
// stop and crash at random, and the fuzzer gives them some of its subscriptions and messages.
#pragma once

#include "sim/clients/virtual_client.hpp"
#include "sim/fuzz/fuzz_run.hpp"

namespace canopy::sim {

class FuzzClients {
 public:
  // A quarter of the seeds have no clients anyway.
  FuzzClients(ClientCluster& cluster, const FuzzOptions& options);

  void start();
  // Both return false if no client takes this one.
  bool subscribe(const std::string& name, SubscriberSetup setup);
  bool send(const std::vector<std::string>& names, const SendSetup& setup);
  // Now and then, a subscriber stalls, drains or leaves, or a client ends and another starts.
  void disturb();
  void hurry();

 private:
  void add_client();
  NodeIndex any_node();
  // Null unless it is the clients' turn, and the chosen one is online.
  VirtualClient* choose();

  ClientCluster& cluster_;
  Random random_;
  const std::uint64_t count_;
  std::vector<VirtualClient*> clients_;  // that have not been ended
  std::vector<ClientSubscriber*> subscribers_;
};

}  // namespace canopy::sim
