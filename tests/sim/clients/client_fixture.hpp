// The library's client and the daemons' sessions in virtual time. Every test ends with the checker
// of the delivery guarantees.
#pragma once

#include "sim/clients/virtual_client.hpp"
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {

class ClientFixture : public BasicClusterFixture<ClientCluster> {
 protected:
  enum class Ending : std::uint8_t { stop, kill };

  // The pause lets the peers become lasting neighbours, and learn of each other's patterns.
  void SetUp() override {
    start(5);
    cluster->run_for(5s);
  }

  VirtualClient& connect(const ClientSetup& setup) {
    VirtualClient& client = cluster->add_client(setup);
    run_until([&] { return client.is_online(); });
    return client;
  }
  VirtualClient& local(NodeIndex host) { return connect({.host = host}); }
  VirtualClient& remote(std::vector<NodeIndex> servers) {
    return connect({.servers = std::move(servers)});
  }

  ClientSubscriber& subscribe(VirtualClient& client, const std::string& name,
                              const SubscriberSetup& setup = {}) {
    ClientSubscriber& subscriber = client.subscribe(name, setup);
    run_until([&] { return subscriber.is_reading(); });
    cluster->run_for(100ms);
    return subscriber;
  }

  void end_daemon(NodeIndex node, Ending how) {
    how == Ending::stop ? cluster->stop(node) : cluster->kill_and_reset(node);
    run_until([&] { return cluster->simulation().stopped(node); }, 2min);
  }

  void start_daemon(NodeIndex node) {
    cluster->restart(node);
    run_until([&] { return cluster->is_ready(node); });
  }

  // Sends ten messages a second until the time is over.
  void feed(const std::function<void()>& send, Duration span) {
    for (Duration delay{}; delay < span; delay += 100ms) cluster->after(delay, send);
  }
  void feed(NodeIndex node, const std::string& name, Duration span) {
    feed([=, this] { cluster->send(node, {name}); }, span);
  }

  void expect_everything(const ClientSubscriber& subscriber) const {
    EXPECT_TRUE(all_acknowledged());
    expect_all_in_order(subscriber);
    EXPECT_EQ(subscriber.record().losses.size(), 0U);
  }

  // How often each message has been taken by one of the workers.
  std::vector<int> runs(std::initializer_list<const ClientSubscriber*> workers) const {
    std::vector<int> counts(sent().size());
    for (const ClientSubscriber* worker : workers)
      for (const std::size_t number : numbers(*worker)) ++counts[number];
    return counts;
  }
  std::vector<int> each_once() const {
    std::vector<int> counts(sent().size(), 1);
    return counts;
  }
};

}  // namespace canopy::sim
