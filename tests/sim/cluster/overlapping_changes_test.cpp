// Peers come and go in quick succession, while the others keep publishing to unrelated groups.
#include "sim/cluster/cluster_fixture.hpp"
#include "support/full_run.hpp"

namespace canopy::sim {
namespace {

class OverlappingChanges : public ClusterFixture, public testing::WithParamInterface<int> {
 protected:
  // Every third group is ordered. Each has two subscribers and five messages a second.
  void start_traffic(NodeIndex clients) {
    config.seed = static_cast<std::uint64_t>(GetParam());
    config.overlay.scribe.sends_directly = GetParam() % 2 == 0;
    start(5);
    for (NodeIndex group = 0; group < 30; ++group) {
      const std::string name = "g" + std::to_string(group);
      if (group % 3 == 0) {
        ASSERT_FALSE(cluster->create(0, name, {GroupMode::ordered}));
      }
      join((group + 1) % clients, name);
      join((group + 2) % clients, name);
      keep_publishing(group % clients, name);
    }
    cluster->run_for(1s);
  }

  void keep_publishing(NodeIndex node, const std::string& name) {
    if (is_over) return;
    cluster->send(node, {name});
    cluster->after(200ms,
                   [=, this] { when_serving(node, [=, this] { keep_publishing(node, name); }); });
  }

  Duration up_to(Duration limit) {
    return Duration(random.below(static_cast<std::uint64_t>(limit.count())));
  }

  // As on a busy machine, the process often waits for a processor. That excuses no loss.
  void starve(NodeIndex node, Duration wait_max) {
    Simulation& simulation = cluster->simulation();
    if (simulation.stopped(node)) return;
    const bool runs = simulation.state(node) == NodeState::running;
    if (runs && is_over) return;
    runs ? simulation.hang(node) : simulation.resume(node);
    cluster->after(up_to(wait_max), [=, this] { starve(node, wait_max); });
  }

  void when_serving(NodeIndex node, const std::function<void()>& task) {
    if (cluster->serves(node)) return task();
    cluster->after(1ms, [=, this] { when_serving(node, task); });
  }

  void expect_complete_delivery(const SubscriberRecord& subscriber, Duration delay_max) {
    SCOPED_TRACE(subscriber.name + " at " + std::to_string(subscriber.node));
    EXPECT_TRUE(subscriber.losses.empty());
    EXPECT_EQ(std::ssize(subscriber.received),
              std::ranges::count(sent(), subscriber.name, &SentRecord::name));
    EXPECT_TRUE(std::ranges::is_sorted(subscriber.received, {}, &ReceivedRecord::number));
    for (const ReceivedRecord& got : subscriber.received)
      ASSERT_LT(got.at - sent()[got.number].sent_at, delay_max);
  }

  Random random{static_cast<std::uint64_t>(GetParam())};
  bool is_over = false;
};
INSTANTIATE_TEST_SUITE_P(Seeds, OverlappingChanges, testing::Range(1, full_run() ? 301 : 13));

TEST_P(OverlappingChanges, ShortLivedPeersCostOtherSubscribersNothing) {
  start_traffic(5);
  const Duration spread = std::array{20ms, 150ms, 600ms}[GetParam() % 3];
  const bool is_busy = GetParam() % 4 != 0;
  for (NodeIndex node = 0; is_busy && node < 5; ++node) starve(node, 20ms);
  const auto visit = [&] {
    const NodeIndex node = cluster->add_peer({.place = {1, 1}, .transient = true});
    if (is_busy) starve(node, 40ms);
    when_serving(node, [=, this] {
      cluster->after(up_to(spread),
                     [=, this] { when_serving(node, [=, this] { cluster->stop(node); }); });
    });
  };
  const int scripts = GetParam() % 5 == 0 ? 16 : 6;  // more than a leaf set holds, or fewer
  for (int round = 0; round < 30 / scripts; ++round) {
    for (int script = 0; script < scripts; ++script)
      cluster->after(up_to(spread), [&] { when_serving(0, visit); });
    cluster->run_for(3s);
  }
  is_over = true;
  cluster->run_for(15s);
  EXPECT_TRUE(all_acknowledged());
  for (const SubscriberRecord& subscriber : cluster->history().subscribers)
    expect_complete_delivery(subscriber, 800ms);
}

TEST_P(OverlappingChanges, PublishesSucceedWhilePeersAreReplacedInARow) {
  start_traffic(2);
  for (NodeIndex oldest = 2; oldest < 14; ++oldest) {
    random.chance(0.5) ? cluster->kill_and_reset(oldest) : cluster->stop(oldest);
    cluster->run_for(up_to(100ms));
    const NodeIndex node = cluster->add_peer({.place = {1, 1}});
    // Its first answers are late, as after handshakes on a busy machine.
    if (GetParam() % 2 == 0) cluster->stall_links_to(node, up_to(900ms));
    run_until([&] { return cluster->serves(node); }, 4s);
  }
  cluster->run_for(5s);
  is_over = true;
  cluster->run_for(30s);
  EXPECT_TRUE(all_acknowledged());
}

}  // namespace
}  // namespace canopy::sim
