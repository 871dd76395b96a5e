// The messages of one handover are overtaken by the following handovers.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class HandoverRaces : public ClusterFixture, public Observer {
 protected:
  // Peer 0 subscribes, and hands the group to peer 1, whose answers are then delayed.
  void hand_over(GroupMode mode, Duration delay) {
    start(1);
    ASSERT_FALSE(cluster->create(0, "g", {mode}));
    subscriber = &join(0, "g");
    answer_delay = delay;
    cluster->simulation().observe(*this);
    add_root(group.with_digit(Id::byte_count - 2, 8, 0));
    cluster->simulation().stop_observing(*this);
    ASSERT_TRUE(handover.handover);
  }

  void said(NodeIndex from, NodeIndex to, const wire::Message& message) override {
    const auto* states = get_if<wire::RootStates>(&message);
    if (states == nullptr || !states->handover ||
        std::ranges::count(states->states, group, &wire::GroupState::group) == 0)
      return;
    handover = *states;
    cluster->simulation().network().clog(to, from, cluster->now() + answer_delay);
  }

  void inject(NodeIndex from, NodeIndex to, wire::Message message) {
    cluster->simulation().env(from).send(cluster->simulation().ref(to), std::move(message));
    cluster->run_for(10ms);
  }

  void expect_no_loss() {
    cluster->run_for(5s);
    publish_for(100ms, 0, "g");
    expect_all_in_order(*subscriber);
    EXPECT_TRUE(subscriber->record().losses.empty());
  }

  const Id group = PeerCluster::id_of("g");
  const VirtualSubscriber* subscriber = nullptr;
  wire::RootStates handover;
  Duration answer_delay{};
};

TEST_F(HandoverRaces, TheGroupReturnsThroughAThirdPeerBeforeTheConfirmation) {
  hand_over(GroupMode::ordered, 900ms);
  const NodeIndex third = add({.id = group, .seed = 1});
  publish_for(100ms, third, "g");
  cluster->stop(1);
  cluster->stop(third);
  expect_no_loss();
}

TEST_F(HandoverRaces, ACopyArrivesAfterTheGroupHasLeftAndReturned) {
  hand_over(GroupMode::ordered, 0ms);
  cluster->stop(add_root(group));
  publish_for(500ms, 0, "g");
  inject(0, 1, handover);
  expect_no_loss();
}

TEST_F(HandoverRaces, TheOldRootStaysBelowASuccessorThatAnswersAnEarlierJoin) {
  hand_over(GroupMode::best_effort, 900ms);
  cluster->simulation().peer(0).receive(cluster->simulation().ref(1),
                                        wire::JoinAck{.group = group});
  cluster->run_for(10ms);
  EXPECT_EQ(view(1, "g").children.size(), 1U);
  expect_no_loss();
}

}  // namespace
}  // namespace canopy::sim
