// Whole peers in virtual time. Every test ends with the checker of the delivery guarantees.
#pragma once

#include <gtest/gtest.h>

#include "sim/check/guarantee_checker.hpp"
#include "sim/cluster/peer_cluster.hpp"
#include "sim/cluster/virtual_subscriber.hpp"

namespace canopy::sim {

using namespace std::chrono_literals;

template <class Cluster>
class BasicClusterFixture : public testing::Test {
 protected:
  void TearDown() override {
    cluster->run_for(5s);
    DeliveryTally tally;
    EXPECT_EQ(check_guarantees(cluster->history(), tally), Findings{});
    EXPECT_EQ(tally.exempt, 0U);
  }

  // The first peer is a gateway.
  void start(NodeIndex peers) {
    cluster.emplace(config);
    while (cluster->size() < peers) add({.gateway = cluster->size() == 0});
    cluster->run_for(2s);
  }

  NodeIndex add(PeerSetup setup) {
    setup.place.y += cluster->size();
    const NodeIndex node = cluster->add_peer(setup);
    run_until([&] { return cluster->serves(node); });
    cluster->run_for(200ms);
    return node;
  }

  // A peer that becomes the group's root.
  NodeIndex add_root(const Id& group) { return add({.id = group}); }

  void run_until(const std::function<bool()>& holds, Duration limit = 30s) {
    for (const MonoTime end = cluster->now() + limit; !holds(); cluster->run_for(10ms))
      ASSERT_LT(cluster->now(), end);
  }

  VirtualSubscriber& join(NodeIndex node, const std::string& name,
                          const SubscriberSetup& setup = {}) {
    VirtualSubscriber& subscriber = cluster->subscribe(node, name, setup);
    run_until(
        [&] { return subscriber.is_reading() && subscriber.record().joined_at < cluster->now(); });
    return subscriber;
  }

  // Ten batches a second.
  void publish_for(Duration span, NodeIndex node, const std::string& name, std::size_t batch = 1,
                   const SendSetup& setup = {}) {
    for (const MonoTime end = cluster->now() + span; cluster->now() < end; cluster->run_for(100ms))
      cluster->send(node, std::vector(batch, name), setup);
  }

  const std::vector<SentRecord>& sent() const { return cluster->history().sent; }
  bool all_acknowledged() const { return std::ranges::all_of(sent(), &SentRecord::acknowledged); }
  scribe::GroupView view(NodeIndex node, const std::string& name) {
    return cluster->simulation()
        .peer(node)
        .scribe()
        .view(PeerCluster::id_of(name))
        .value_or(scribe::GroupView{});
  }

  static std::vector<std::size_t> numbers(const RecordedSubscriber& subscriber) {
    std::vector<std::size_t> all;
    for (const ReceivedRecord& got : subscriber.record().received) all.push_back(got.number);
    return all;
  }

  void expect_all_in_order(const RecordedSubscriber& subscriber) const {
    EXPECT_EQ(numbers(subscriber).size(), sent().size());
    EXPECT_TRUE(std::ranges::is_sorted(numbers(subscriber)));
  }

  Duration longest_delay(const RecordedSubscriber& subscriber, MonoTime since = {}) const {
    Duration longest{};
    for (const ReceivedRecord& got : subscriber.record().received)
      if (sent()[got.number].sent_at >= since)
        longest = std::max(longest, got.at - sent()[got.number].sent_at);
    return longest;
  }

  void limit_links(std::uint64_t bytes_per_second) {
    for (NodeIndex node = 0; node < cluster->size(); ++node)
      cluster->simulation().links().set_rates(node, {bytes_per_second, bytes_per_second});
  }

  SimulationConfig config;
  std::optional<Cluster> cluster;
};

using ClusterFixture = BasicClusterFixture<PeerCluster>;

}  // namespace canopy::sim
