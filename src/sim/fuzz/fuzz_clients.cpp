#include "sim/fuzz/fuzz_clients.hpp"

namespace canopy::sim {

FuzzClients::FuzzClients(ClientCluster& cluster, const FuzzOptions& options)
    : cluster_(cluster),
      random_(options.seed * 5 + 4),
      count_(options.without_clients ? 0 : 2 * random_.below(4)) {}

NodeIndex FuzzClients::any_node() { return static_cast<NodeIndex>(random_.below(cluster_.size())); }

void FuzzClients::start() {
  while (clients_.size() < count_) add_client();
  if (count_ != 0) cluster_.run_for(std::chrono::seconds(1));
}

void FuzzClients::add_client() {
  ClientSetup setup{.host = any_node()};
  for (std::uint64_t servers = random_.below(4); servers > 0; --servers) {
    const NodeIndex server = any_node();
    if (!std::ranges::contains(setup.servers, server)) setup.servers.push_back(server);
  }
  clients_.push_back(&cluster_.add_client(setup));
}

VirtualClient* FuzzClients::choose() {
  if (clients_.empty() || !random_.chance(0.4)) return nullptr;
  VirtualClient* client = clients_[random_.below(clients_.size())];
  return client->is_online() && cluster_.serves(client->daemon()) ? client : nullptr;
}

bool FuzzClients::subscribe(const std::string& name, SubscriberSetup setup) {
  VirtualClient* client = choose();
  if (!client) return false;
  // Only those that answer requests also take to-one messages, which nobody keeps for them.
  setup.resumes = setup.requests == 0;
  subscribers_.push_back(&client->subscribe(name, setup));
  return true;
}

bool FuzzClients::send(const std::vector<std::string>& names, const SendSetup& setup) {
  VirtualClient* client = choose();
  if (!client) return false;
  client->send(names, setup);
  return true;
}

void FuzzClients::disturb() {
  if (subscribers_.empty() || !random_.chance(0.08)) return;
  ClientSubscriber& subscriber = *subscribers_[random_.below(subscribers_.size())];
  const std::uint64_t kind = random_.below(6);
  if (kind >= 4) {
    const auto ending = clients_.begin() + static_cast<std::ptrdiff_t>(random_.below(count_));
    kind == 4 ? (*ending)->stop() : (*ending)->kill();
    clients_.erase(ending);
    return add_client();
  }
  if (!subscriber.is_reading()) return;
  switch (kind) {
    case 0: return subscriber.leave();
    case 1: return subscriber.drain();
    default: return subscriber.stall(Duration(random_.below(5'000'000)));
  }
}

void FuzzClients::hurry() {
  for (ClientSubscriber* subscriber : subscribers_) subscriber->hurry();
}

}  // namespace canopy::sim
