// Nothing that is published after a completed create, delete or change of access bypasses it,
// whichever way the group's messages took before, and whoever has just failed.
#include "sim/cluster/cluster_fixture.hpp"
#include "support/full_run.hpp"

namespace canopy::sim {
namespace {

class GroupChanges : public ClusterFixture {
 protected:
  enum class Change { order, remove, forbid };
  static constexpr NodeIndex publisher = 1;

  void TearDown() override {}  // the checker knows no deletions

  void keep_publishing() {
    if (cluster->serves(publisher)) cluster->send(publisher, {"a"});
    cluster->after(30ms, [this] { keep_publishing(); });
  }

  void strike(Random& random, NodeIndex root) {
    const Duration span(random.below(8'000'000));
    switch (random.below(6)) {
      case 0: cluster->kill(root); break;
      case 1: cluster->stop(root); break;
      case 2: cluster->pause(root, span); break;
      case 3: cluster->pause(publisher, span); break;
      case 4: cluster->pause(3, span); break;
      default: break;
    }
    cluster->run_for(Duration(random.below(random.chance(0.5) ? 50'000 : 5'000'000)));
  }

  boost::system::error_code apply(Change change) {
    if (change == Change::order) return cluster->create(0, "a", {GroupMode::ordered});
    return change == Change::remove ? cluster->remove(0, "a") : cluster->forbid_publishing(0, "a");
  }

  // Returns whether the change has completed.
  bool run(std::uint64_t seed) {
    Random random(config.seed = seed);
    config.refusals = random.chance(0.5);
    const auto change = static_cast<Change>(seed % 3);
    const double extent = random.chance(0.5) ? 5 : 800;
    start(1);
    while (cluster->size() < 5) add({.place = {random.unit() * extent, 0}});
    const NodeIndex root =
        add({.place = {random.unit() * extent, 0}, .id = PeerCluster::id_of("a")});
    if (change != Change::order && cluster->create(0, "a", {})) return false;
    for (const NodeIndex node : {2, 3}) join(node, "a", {.positions = random.chance(0.6)});
    keep_publishing();
    cluster->run_for(Duration(random.below(3'000'000)));
    strike(random, root);
    if (apply(change)) return false;
    const std::size_t first = sent().size();
    cluster->run_for(10s);
    for (const SubscriberRecord& subscriber : cluster->history().subscribers) {
      EXPECT_TRUE(std::ranges::all_of(subscriber.received, [&](const ReceivedRecord& got) {
        return got.number < first || (change == Change::order && got.position.epoch != 0);
      }));
    }
    EXPECT_EQ(std::ranges::any_of(std::span(sent()).subspan(first), &SentRecord::acknowledged),
              change == Change::order);
    return true;
  }
};

TEST_F(GroupChanges, AreNeverBypassed) {
  const std::uint64_t runs = full_run() ? 1500 : 45;
  std::uint64_t completed = 0;
  for (std::uint64_t seed = 1; seed <= runs; ++seed) {
    SCOPED_TRACE(seed);
    completed += run(seed) ? 1 : 0;
  }
  EXPECT_GT(completed, runs * 9 / 10);
}

}  // namespace
}  // namespace canopy::sim
