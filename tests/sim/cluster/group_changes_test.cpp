// Nothing that is published after a completed create, delete or change of access bypasses it,
// whichever way the group's messages took before, and whoever has just failed.
#include "overlay/interest/host.hpp"
#include "sim/cluster/cluster_fixture.hpp"
#include "support/full_run.hpp"

namespace canopy::sim {
namespace {

class GroupChanges : public ClusterFixture {
 protected:
  enum class Change { order, remove, forbid };
  enum class Victim { root, restarting_root, table_parent };
  static constexpr NodeIndex publisher = 1;

  void TearDown() override {}  // the checker knows no deletions

  void keep_publishing() {
    if (cluster->serves(publisher)) cluster->send(publisher, {"a"});
    cluster->after(30ms, [this] { keep_publishing(); });
  }

  void strike(Random& random, NodeIndex victim) {
    const Duration span(random.below(8'000'000));
    switch (random.below(6)) {
      case 0: cluster->kill(victim); break;
      case 1: cluster->stop(victim); break;
      case 2: cluster->pause(victim, span); break;
      case 3: cluster->pause(publisher, span); break;
      case 4: cluster->pause(3, span); break;
      default: break;
    }
  }

  // The peer from which the publisher gets the interest table's changes, unless it has clients.
  std::optional<NodeIndex> table_parent() {
    Simulation& simulation = cluster->simulation();
    const Id table = scribe::group_id(interest::table_group(), Id::bits);
    const PeerRef parent = simulation.peer(publisher).scribe().view(table).value().parent;
    if (!parent || simulation.node_of(parent) <= 3) return std::nullopt;
    return simulation.node_of(parent);
  }

  boost::system::error_code apply(Change change) {
    if (change == Change::order) return cluster->create(0, "a", {GroupMode::ordered});
    return change == Change::remove ? cluster->remove(0, "a") : cluster->forbid_publishing(0, "a");
  }

  // Returns whether the change has completed.
  bool run(std::uint64_t seed, Victim victim) {
    Random random(config.seed = seed);
    SCOPED_TRACE(seed);
    config.refusals = random.chance(0.5);
    const auto change = static_cast<Change>(seed % 3);
    const double extent = random.chance(0.5) ? 5 : 800;
    // In the larger ring, the publisher is seldom a replica, and trees have forwarders.
    const NodeIndex peers = victim == Victim::table_parent ? 24 : 5;
    if (victim == Victim::table_parent) config.overlay.pastry.leaf_set_size = 8;
    start(1);
    while (cluster->size() < peers) add({.place = {random.unit() * extent, 0}});
    const NodeIndex root =
        add({.place = {random.unit() * extent, 0}, .id = PeerCluster::id_of("a")});
    if (change != Change::order && cluster->create(0, "a", {})) return false;
    // The subscription of a NATS client outlasts a deletion.
    for (const NodeIndex node : {2, 3})
      join(node, "a", {.native = random.chance(0.6) || change == Change::remove});
    keep_publishing();
    cluster->run_for(Duration(random.below(3'000'000)));
    if (victim == Victim::restarting_root) {
      random.chance(0.8) ? cluster->kill(root) : cluster->stop(root);
      run_until([&] { return cluster->simulation().stopped(root); });
      cluster->after(Duration(random.below(3'000'000)), [this, root] { cluster->restart(root); });
    } else {
      strike(random, victim == Victim::root ? root : table_parent().value_or(root));
    }
    cluster->run_for(Duration(random.below(random.chance(0.5) ? 50'000 : 5'000'000)));
    // Without the victim the change is unconfirmed, but it still binds the peers of the ring.
    if (const auto error = apply(change); error && error_cause(error) != ErrorCause::out_of_reach)
      return false;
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

  void run_seeds(std::uint64_t runs, Victim victim) {
    std::uint64_t completed = 0;
    for (std::uint64_t seed = 1; seed <= runs; ++seed) completed += run(seed, victim) ? 1 : 0;
    EXPECT_GT(completed, runs * 9 / 10);
  }
};

TEST_F(GroupChanges, AreNeverBypassed) { run_seeds(full_run() ? 1500 : 45, Victim::root); }

TEST_F(GroupChanges, ReachAPublisherWhoseParentInTheTablesTreeFails) {
  run_seeds(full_run() ? 600 : 30, Victim::table_parent);
}

TEST_F(GroupChanges, AreNotBypassedWhileTheRootRestarts) {
  run_seeds(full_run() ? 600 : 30, Victim::restarting_root);
}

TEST_F(GroupChanges, WaitForAClaimThatIsStillRoutedToTheDeadRoot) {
  for (const std::uint64_t seed : {128, 1414}) EXPECT_TRUE(run(seed, Victim::root));
}

TEST_F(GroupChanges, WaitForClaimsWhenAPausedRootGetsItsGroupBack) {
  for (const std::uint64_t seed : {2294, 4148}) EXPECT_TRUE(run(seed, Victim::root));
}

TEST_F(GroupChanges, WaitForClaimsAtARootThatHasNoTableYet) {
  for (const std::uint64_t seed : {1997, 2353}) EXPECT_TRUE(run(seed, Victim::restarting_root));
}

TEST_F(GroupChanges, ReachAPublisherThatHasYetToRejoinTheTablesTree) {
  EXPECT_TRUE(run(144, Victim::root));
  for (const std::uint64_t seed : {219, 222, 534}) EXPECT_TRUE(run(seed, Victim::table_parent));
}

TEST_F(GroupChanges, AreNotBypassedByAMemberThatIsStillFetching) {
  EXPECT_TRUE(run(1107, Victim::root));
  EXPECT_TRUE(run(486, Victim::table_parent));
}

// Without a failure, what is acknowledged while a group is deleted or created again arrives.
class GroupLives : public GroupChanges {
 protected:
  // With a pattern and a worker, messages are acknowledged also after the member has ended.
  void live_three_times(std::uint64_t seed, bool has_filters) {
    Random random(config.seed = seed);
    SCOPED_TRACE(seed);
    const double extent = random.chance(0.3) ? 5 : 500;
    start(1);
    while (cluster->size() < 7) add({.place = {random.unit() * extent, 0}});
    std::vector<const VirtualSubscriber*> filters;
    if (has_filters)
      filters = {&join(2, "*", {.native = random.chance(0.5)}),
                 &join(4, "a", {.queue_group = "q"})};
    keep_publishing();
    for (int life = 0; life < 3; ++life) {
      const std::array modes{GroupMode::best_effort, GroupMode::ordered, GroupMode::durable};
      ASSERT_FALSE(cluster->create(5, "a", {modes[random.below(modes.size())]}));
      const auto& member = join(3, "a");
      cluster->run_for(Duration(random.below(2'000'000)));
      ASSERT_FALSE(cluster->remove(5, "a"));
      if (random.chance(0.3)) continue;
      cluster->run_for(1s + Duration(random.below(6'000'000)));
      if (!has_filters && member.record().losses.empty())
        expect_acknowledged_messages(member, sent().size());
    }
    cluster->run_for(5s);
    const std::size_t settled = sent().size();
    cluster->run_for(2s);
    for (const VirtualSubscriber* filter : filters) expect_acknowledged_messages(*filter, settled);
  }

  void expect_acknowledged_messages(const VirtualSubscriber& subscriber, std::size_t end) const {
    const std::vector<std::size_t> got = numbers(subscriber);
    for (std::size_t number = 0; number < end; ++number) {
      if (!sent()[number].acknowledged() || sent()[number].sent_at < subscriber.record().joined_at)
        continue;
      ASSERT_EQ(std::ranges::count(got, number), 1)
          << "message " << number << " at peer " << subscriber.record().node << ", stored at "
          << sent()[number].stored_at << ", reports: " << subscriber.record().losses.size();
    }
  }
};

TEST_F(GroupLives, LoseNoAcknowledgedMessage) {
  for (std::uint64_t seed = 1; seed <= (full_run() ? 1000 : 30); ++seed)
    for (const bool has_filters : {false, true}) live_three_times(seed, has_filters);
}

}  // namespace
}  // namespace canopy::sim
