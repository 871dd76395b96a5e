// Subscriptions that are older than their group's creation, and those beside a durable group that
// do not read its log.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class CreatedLater : public ClusterFixture {
 protected:
  void SetUp() override {
    start(3);
    add_root(PeerCluster::id_of("a.x"));
    distant = add({.place = {600, 0}});
  }

  void create_during_stream(GroupMode mode) {
    const SubscriberRecord& plain = join(1, "a.x").record();
    const SubscriberRecord& pattern = join(2, "a.*").record();
    cluster->run_for(3s);
    for (int step = 0; step < 100; ++step)
      cluster->after(step * 10ms, [this] { cluster->send(distant, {"a.x"}); });
    cluster->run_for(300ms);
    ASSERT_FALSE(cluster->create(2, "a.x", {mode}));
    cluster->run_for(5s);
    EXPECT_EQ(plain.received.size(), 100U);
    EXPECT_EQ(pattern.received.size(), 100U);
  }

  NodeIndex distant = 0;
};

TEST_F(CreatedLater, AnOrderedGroupRepeatsNothing) { create_during_stream(GroupMode::ordered); }
TEST_F(CreatedLater, ADurableGroupRepeatsNothing) { create_during_stream(GroupMode::durable); }

TEST_F(CreatedLater, TheLastMessageOfTheEarlierModeDelaysNoSubscriber) {
  join(1, "a.x");
  publish_for(100ms, 2, "a.x");
  ASSERT_FALSE(cluster->create(0, "a.x", {GroupMode::ordered}));
  const auto& late = join(2, "a.x", {.last = true});
  cluster->run_for(100ms);
  publish_for(100ms, 1, "a.x");
  EXPECT_EQ(numbers(late), std::vector<std::size_t>{1});
}

TEST_F(CreatedLater, ASubscriberResumesExactlyAlthoughMulticastsOvertakeEachOther) {
  VirtualSubscriber& early = join(1, "a.x", {.resumes = true});
  ASSERT_FALSE(cluster->create(0, "a.x", {GroupMode::durable}));
  for (int step = 0; step < 100; ++step, cluster->run_for(20ms))
    cluster->send(step % 2 == 0 ? distant : 2, {"a.x"});
  early.leave();
  early.resume(2);
  cluster->run_for(5s);
  ASSERT_EQ(early.record().received.size(), 100U);
  for (std::size_t index = 0; index < 100; ++index)
    EXPECT_EQ(early.record().received[index].position.sequence, index + 1);
}

TEST_F(CreatedLater, ASubscriberWaitsForAGatewayThatFailsAfterTheFirstMessage) {
  const SubscriberRecord& early = join(distant, "a.x").record();
  ASSERT_FALSE(cluster->create(0, "a.x", {GroupMode::durable}));
  cluster->send(2, {"a.x"});
  run_until([&] { return all_acknowledged(); });
  cluster->kill(0);
  cluster->run_for(40s);
  cluster->restart(0);
  cluster->run_for(20s);
  EXPECT_EQ(early.received.size(), 1U);
}

TEST_F(CreatedLater, ARepeatedIdIsReportedIfTheOriginalMayNotHaveBeenDistributed) {
  const SubscriberRecord& pattern = join(2, "a.*").record();
  const SubscriberRecord& worker = join(2, "a.x", {.queue_group = "q"}).record();
  ASSERT_FALSE(cluster->create(0, "a.x", {GroupMode::durable}));
  publish_for(2s, distant, "a.x");
  cluster->run_for(1s);
  cluster->send(distant, {"a.x"}, {.id = "once"});
  cluster->run_for(90ms);  // the log has it, and its answer is on the way
  cluster->kill(distant);
  cluster->send(1, {"a.x"}, {.id = "once"});
  cluster->run_for(failure_aftermath);
  EXPECT_EQ(sent().back().stored_at, 21U);
  for (const SubscriberRecord* subscriber : {&pattern, &worker}) {
    EXPECT_EQ(subscriber->received.size(), 20U);
    EXPECT_FALSE(subscriber->losses.empty());
  }
}

TEST_F(CreatedLater, ARepeatedIdIsAlsoReportedToSubscribersThatAreMoving) {
  const std::array moving{&join(2, "a.*", {.resumes = true}),
                          &join(2, "a.x", {.queue_group = "q", .resumes = true})};
  ASSERT_FALSE(cluster->create(0, "a.x", {GroupMode::durable}));
  publish_for(2s, distant, "a.x");
  cluster->run_for(1s);
  cluster->send(distant, {"a.x"}, {.id = "once"});
  cluster->run_for(90ms);
  cluster->kill(distant);
  cluster->run_for(10s);
  const std::array reports{moving[0]->record().losses.size(), moving[1]->record().losses.size()};
  for (VirtualSubscriber* subscriber : moving) subscriber->leave();
  cluster->send(1, {"a.x"}, {.id = "once"});
  cluster->run_for(2s);
  for (VirtualSubscriber* subscriber : moving) subscriber->resume(0);
  cluster->run_for(failure_aftermath);
  for (const std::size_t index : {0, 1})
    EXPECT_GT(moving.at(index)->record().losses.size(), reports.at(index)) << index;
}

}  // namespace
}  // namespace canopy::sim
