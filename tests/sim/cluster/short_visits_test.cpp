// Several transient peers at a time join, publish one message to each group and leave, so that the
// groups' roots change every few milliseconds. Nothing fails.
#include "sim/cluster/cluster_fixture.hpp"
#include "support/full_run.hpp"

namespace canopy::sim {
namespace {

class ShortVisits : public ClusterFixture, public testing::WithParamInterface<int> {
 protected:
  void visit() {
    if (cluster->size() == 2 + visitors) return;
    const NodeIndex node = cluster->add_peer({.place = {1, 1}, .transient = true});
    if (GetParam() % 4 != 1) starve(node);
    for (NodeIndex other = 0; other < node && GetParam() % 4 != 2; ++other) {
      delay_link(node, other);
      delay_link(other, node);
    }
    when([=, this] { return cluster->serves(node); }, [=, this] { publish_and_leave(node); });
  }

  void publish_and_leave(NodeIndex node) {
    const auto first = std::ssize(sent());
    cluster->send(node, names);
    const auto is_done = [=, this] {
      const auto own = sent().begin() + first;
      return cluster->serves(node) &&
             std::all_of(own, own + std::ssize(names), std::mem_fn(&SentRecord::acknowledged));
    };
    when(is_done, [=, this] { cluster->stop(node); });
    when([=, this] { return cluster->simulation().stopped(node); },
         [this] {
           ++departed;
           visit();
         });
  }

  // As on a busy machine, the process often waits for a processor.
  void starve(NodeIndex node) {
    Simulation& simulation = cluster->simulation();
    const bool runs = simulation.state(node) == NodeState::running;
    if (simulation.stopped(node) || (runs && departed == visitors)) return;
    runs ? simulation.hang(node) : simulation.resume(node);
    cluster->after(any_wait(), [=, this] { starve(node); });
  }

  // A process reads its sockets in any order. Each link keeps its own order.
  void delay_link(NodeIndex from, NodeIndex to) {
    Simulation& simulation = cluster->simulation();
    if (simulation.stopped(from) || simulation.stopped(to)) return;
    const Duration wait = 4 * any_wait();
    if (random.chance(0.2)) simulation.network().clog(from, to, cluster->now() + wait);
    cluster->after(wait, [=, this] { delay_link(from, to); });
  }

  Duration any_wait() {
    const Duration wait_max = std::array{1ms, 5ms, 20ms}[GetParam() % 3];
    return Duration(random.below(static_cast<std::uint64_t>(wait_max.count())));
  }

  void when(const std::function<bool()>& holds, const std::function<void()>& task) {
    if (holds()) return task();
    cluster->after(500us, [=, this] { when(holds, task); });
  }

  static constexpr NodeIndex visitors = 40;
  const std::vector<std::string> names{"a", "b", "c"};
  NodeIndex departed = 0;
  Random random{static_cast<std::uint64_t>(GetParam())};
};
INSTANTIATE_TEST_SUITE_P(Seeds, ShortVisits, testing::Range(1, full_run() ? 301 : 13));

TEST_P(ShortVisits, AnOrderedGroupHasNoGap) {
  config.seed = static_cast<std::uint64_t>(GetParam());
  start(2);
  for (const std::string& name : names) {
    ASSERT_FALSE(cluster->create(0, name, {GroupMode::ordered}));
    join(1, name);
  }
  cluster->run_for(1s);
  starve(0);
  starve(1);
  for (int lane = 0; lane < 4; ++lane) visit();
  run_until([&] { return departed == visitors; }, 120s);
  cluster->run_for(5s);
  EXPECT_TRUE(all_acknowledged());
  for (const SubscriberRecord& subscriber : cluster->history().subscribers) {
    SCOPED_TRACE(subscriber.name);
    EXPECT_TRUE(subscriber.losses.empty());
    EXPECT_EQ(subscriber.received.size(), visitors);
  }
}

}  // namespace
}  // namespace canopy::sim
