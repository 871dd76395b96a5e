// Peers that have missed a change of a group's definition.
#include "overlay/peer/peer.hpp"
#include "sim/cluster/cluster_fixture.hpp"
#include "sim/cluster/peer_process.hpp"

namespace canopy::sim {
namespace {

class StaleDefinition : public ClusterFixture {
 protected:
  // Peers 1 to 6 are the closest to the group, in this order. Peer 0 is the gateway.
  void SetUp() override {
    config.disks = true;
    start(1);
    const Id group = PeerCluster::id_of("g");
    for (NodeIndex node = 1; node <= 6; ++node)
      add_root(group.with_digit(8 - node, 8, group.digit(8 - node, 8) ^ 1));
    add({});
  }

  static constexpr NodeIndex first_root = 1;
  static constexpr NodeIndex distant = 7;
};

TEST_F(StaleDefinition, ARootStopsServingWhenItLearnsOfALaterList) {
  ASSERT_FALSE(cluster->create(distant, "g", {}));
  cluster->kill(first_root);
  cluster->run_for(6s);
  ASSERT_EQ(cluster->forbid_publishing(distant, "g"), errc::unconfirmed);
  for (NodeIndex node = 0; node <= distant; ++node)
    if (node != first_root) cluster->kill(node);
  cluster->restart(first_root);
  run_until([&] { return view(first_root, "g").root; });
  cluster->restart(distant);
  run_until([&] { return cluster->serves(distant); });
  cluster->run_for(2s);
  cluster->send(distant, {"g"});
  cluster->send(first_root, {"g"});
  cluster->run_for(10s);
  EXPECT_FALSE(view(first_root, "g").root);
  for (NodeIndex node = 2; node < distant; ++node) cluster->restart(node);
  cluster->run_for(20s);
  for (const SentRecord& record : sent()) EXPECT_EQ(record.error, errc::denied);
}

TEST_F(StaleDefinition, AGatewayThatReturnsGetsNoMessageThatTheLatestListForbids) {
  ASSERT_FALSE(cluster->create(distant, "g", {GroupMode::durable}));
  cluster->cut({0}, 25s);
  cluster->run_for(6s);
  ASSERT_EQ(cluster->forbid_publishing(distant, "g"), errc::unconfirmed);
  cluster->send(3, {"g"});
  cluster->run_for(25s);
  EXPECT_EQ(sent().front().error, errc::denied);
}

TEST_F(StaleDefinition, AMinorityCannotDeleteAGroupThatTheMajorityHasCreated) {
  cluster->cut({distant}, 20s);
  cluster->run_for(8s);
  ASSERT_EQ(cluster->create(0, "g", {GroupMode::durable}), errc::unconfirmed);
  ASSERT_FALSE(cluster->create(distant, "g", {}));
  EXPECT_EQ(cluster->remove(distant, "g"), errc::unavailable);
  cluster->run_for(30s);
  cluster->send(distant, {"g"});
  cluster->run_for(1s);
  EXPECT_TRUE(sent().front().acknowledged());
  EXPECT_NE(sent().front().stored_at, 0U);
}

TEST_F(StaleDefinition, LaterChangesOfAnotherPeerLeaveNoChangeUnconfirmed) {
  const NodeIndex far = add({.place = {500, 0}});
  cluster->peer(far).admin().create({"g", {}}, {.access = {.manage = {.everybody = true}}},
                                    promise_to<CreateResult>([](auto, const auto&) {}));
  cluster->run_for(3s);
  // From the far peer's change on, the root makes further ones, faster than any census.
  node::GroupAdmin& admin = cluster->peer(first_root).admin();
  int later_changes = 0;
  const auto count = [&](auto error, const auto&) { later_changes += error ? 0 : 1; };
  const auto repeat = [&](auto, const GroupDefinition& found) {
    if (!found.access || found.access->publish.everybody) return;
    admin.set_access({"g", {}}, found.access_version, *found.access, {},
                     promise_to<GroupDefinition>(count));
  };
  for (Duration delay{}; delay < 3s; delay += 70ms)
    cluster->after(delay, [&] { admin.access({"g", {}}, promise_to<GroupDefinition>(repeat)); });
  EXPECT_FALSE(cluster->forbid_publishing(far, "g"));
  cluster->run_for(10s);
  EXPECT_GT(later_changes, 10);
}

TEST_F(StaleDefinition, ARootRefusesADeletionAtTheMomentWhenItLosesItsMajority) {
  ASSERT_FALSE(cluster->create(first_root, "g", {}));
  ASSERT_FALSE(cluster->forbid_publishing(first_root, "g"));
  cluster->cut({first_root}, 20s);
  peer::Peer& root = cluster->peer(first_root);
  // As with every message of a restricted group, the root counts its neighbours and keeps the
  // count.
  for (const MonoTime end = cluster->now() + 10s; root.pastry().lasting_leaves().size() > 2;) {
    ASSERT_LT(cluster->now(), end);
    root.context().is_closed(PeerCluster::full_name("g"));
    cluster->run_for(1ms);
  }
  EXPECT_EQ(cluster->remove(first_root, "g"), errc::unavailable);
  cluster->run_for(40s);
  cluster->send(distant, {"g"});
  cluster->run_for(1s);
  EXPECT_EQ(sent().front().error, errc::denied);
}

}  // namespace
}  // namespace canopy::sim
