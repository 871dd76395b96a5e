// Created groups, access lists and deletions outlive the peers that first held them.
#include "sim/cluster/cluster_fixture.hpp"
#include "sim/cluster/group_model.hpp"

namespace canopy::sim {
namespace {

class Turnover : public ClusterFixture {
 protected:
  // The model judges the joins, which are meant to fail.
  void TearDown() override { EXPECT_EQ(model->compare(daemons.back()), Findings{}); }

  void start_with(std::size_t peers, std::size_t groups) {
    config.disks = true;
    cluster.emplace(config);
    model.emplace(*cluster, groups);
    while (daemons.size() < peers) add_daemon();
    for_each_group([&](std::size_t group) { model->define(daemons.front(), group); });
    ASSERT_EQ(model->acknowledged_changes(), groups);
  }

  void for_each_group(const std::function<void(std::size_t)>& call) {
    for (std::size_t group = 0; group < model->size(); ++group) {
      call(group);
      if (group % 500 == 499) model->await_calls();
    }
    model->await_calls();
  }

  void delete_some_and_change_the_rest() {
    const std::uint64_t before = model->acknowledged_changes();
    for_each_group([&](std::size_t group) {
      group % 3 == 0 ? model->remove(daemons.front(), group)
                     : model->define(daemons.front(), group);
    });
    ASSERT_EQ(model->acknowledged_changes(), before + model->size());
  }

  void add_daemon() {
    daemons.push_back(cluster->add_peer({.place = {0, 1.0 * cluster->size()}}));
    run_until([&] { return cluster->is_ready(daemons.back()); });
  }

  NodeIndex take_oldest() {
    const NodeIndex oldest = daemons.front();
    daemons.erase(daemons.begin());
    return oldest;
  }

  std::vector<NodeIndex> add_crowd(std::size_t size) {
    std::vector<NodeIndex> crowd;
    while (crowd.size() < size) crowd.push_back(add({.transient = true}));
    return crowd;
  }

  void try_to_join_all(NodeIndex node) {
    for (std::size_t group = 0; group < model->size(); ++group) model->join(node, group);
  }

  std::uint64_t sum_of(std::uint64_t scribe::Counters::*counter) {
    std::uint64_t sum = 0;
    for (NodeIndex node = 0; node < cluster->size(); ++node)
      if (cluster->serves(node))
        sum += cluster->simulation().peer(node).scribe().counters().*counter;
    return sum;
  }

  std::vector<NodeIndex> daemons;
  std::optional<GroupModel> model;
};

TEST_F(Turnover, IdleGroupsOutliveEveryOriginalPeer) {
  start_with(3, 60);
  delete_some_and_change_the_rest();
  for (int round = 0; round < 8; ++round) {
    cluster->kill(take_oldest());
    add_daemon();
    EXPECT_EQ(model->missing_copies(), 0U) << round;
  }
}

TEST_F(Turnover, TheOnlyOtherPeerMayDieAsSoonAsANewcomerIsReady) {
  start_with(1, 3000);
  delete_some_and_change_the_rest();
  add_daemon();
  cluster->kill(take_oldest());
  cluster->run_for(5s);
}

TEST_F(Turnover, PeersThatStopTogetherPassEverythingOn) {
  for (start_with(30, 200); daemons.size() > 2;) cluster->stop(take_oldest());
  cluster->run_for(15s);
  EXPECT_EQ(model->missing_copies(), 0U);
}

TEST_F(Turnover, ACrowdThatFillsTheLeafSetsTakesNothingWithIt) {
  start_with(3, 90);
  const std::vector<NodeIndex> crowd = add_crowd(80);
  delete_some_and_change_the_rest();
  EXPECT_EQ(model->missing_copies(), 0U);
  for (const NodeIndex node : crowd) cluster->kill(node);
  try_to_join_all(daemons.back());
  cluster->run_for(20s);
}

TEST_F(Turnover, ACrowdThatStartsAtOnceKnowsTheDaemonsBeforeItServes) {
  start_with(2, 10);
  Random places(1);
  while (cluster->size() < 150)
    cluster->add_peer({.place = {10 * places.unit(), 10 * places.unit()}, .transient = true});
  std::set<NodeIndex> unaware;
  run_until([&] {
    bool all_serve = true;
    for (NodeIndex node = 2; node < cluster->size(); ++node) {
      all_serve &= cluster->serves(node);
      if (cluster->serves(node) &&
          cluster->simulation().peer(node).pastry().lasting_leaves().size() != 2)
        unaware.insert(node);
    }
    return all_serve;
  });
  EXPECT_EQ(unaware, std::set<NodeIndex>());
}

TEST_F(Turnover, ACrowdThatStopsCleanlyBringsNoDeletedGroupBack) {
  start_with(3, 90);
  const std::vector<NodeIndex> crowd = add_crowd(16);
  delete_some_and_change_the_rest();
  for (const NodeIndex node : crowd) cluster->stop(node);
  cluster->run_for(10s);
}

TEST_F(Turnover, ANewRootWaitsForTheOnlyPeerThatKnowsOfADeletion) {
  start_with(1, 40);
  for_each_group([&](std::size_t group) { model->remove(daemons.front(), group); });
  const std::vector<NodeIndex> crowd = add_crowd(30);
  cluster->run_for(20s);
  cluster->pause(daemons.front(), 1200ms);
  try_to_join_all(crowd.back());
  cluster->run_for(10s);
}

TEST_F(Turnover, KeepersHoldAGroupWithoutARootAndThenSendNothing) {
  start_with(3, 60);
  const std::vector<NodeIndex> crowd = add_crowd(30);
  delete_some_and_change_the_rest();
  for (const NodeIndex node : std::span(crowd).first(22)) cluster->kill(node);
  cluster->run_for(3min);
  const std::uint64_t updates = sum_of(&scribe::Counters::replica_updates_sent);
  cluster->run_for(15min);
  EXPECT_EQ(sum_of(&scribe::Counters::replica_updates_sent), updates);
  EXPECT_EQ(model->missing_copies(), 0U);
}

TEST_F(Turnover, TenThousandGroupsRegainTheirCopiesSoonAfterAKill) {
  start_with(7, 10'000);
  cluster->kill(take_oldest());
  const auto lacking = [&] { return sum_of(&scribe::Counters::groups_under_replicated); };
  run_until([&] { return lacking() != 0; });
  cluster->run_for(3s);
  EXPECT_EQ(lacking(), 0U);
  EXPECT_EQ(model->missing_copies(), 0U);
}

}  // namespace
}  // namespace canopy::sim
