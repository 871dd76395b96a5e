// A name behaves alike whether it was joined, created, deleted, or is the subject of a log.
#include "base/error_cause.hpp"
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class NameStates : public ClusterFixture {
 protected:
  using Numbers = std::vector<std::size_t>;

  void TearDown() override {}  // each test says exactly what arrives

  void stream(NodeIndex node, const std::string& name, int count) {
    for (int step = 0; step < count; ++step)
      cluster->after(step * 5ms, [=, this] { cluster->send(node, {name}); });
  }

  Numbers last_of(const std::string& name) {
    const auto& reader = join(3, name, {.last = true});
    cluster->run_for(2s);
    return numbers(reader);
  }
};

TEST_F(NameStates, PatternsQueueGroupsAndLogsGetEverythingAcrossADeletion) {
  for (const GroupMode mode : {GroupMode::best_effort, GroupMode::ordered, GroupMode::durable}) {
    SCOPED_TRACE(static_cast<int>(mode));
    start(5);
    ASSERT_FALSE(cluster->create(0, "log", {.mode = GroupMode::durable, .subjects = "a.>"}));
    ASSERT_FALSE(cluster->create(0, "a.x", {mode}));
    const std::array readers{&join(2, "a.*"), &join(3, "a.>", {.native = false}),
                             &join(4, "a.x", {.queue_group = "q"}), &join(2, "log")};
    stream(1, "a.x", 600);
    cluster->run_for(1s);
    ASSERT_FALSE(cluster->remove(0, "a.x"));
    cluster->run_for(1s);
    ASSERT_FALSE(cluster->create(0, "a.x", {mode}));
    cluster->run_for(10s);
    EXPECT_TRUE(all_acknowledged());
    for (const VirtualSubscriber* reader : readers) expect_all_in_order(*reader);
  }
}

TEST_F(NameStates, ADeletedNameNeedsNoAcknowledgement) {
  start(4);
  const auto& pattern = join(2, "a.*");
  ASSERT_FALSE(cluster->create(0, "a.x", {}));
  ASSERT_FALSE(cluster->remove(0, "a.x"));
  cluster->run_for(100ms);
  publish_for(1s, 1, "a.x", 2, {.ack = Ack::none});
  expect_all_in_order(pattern);
}

TEST_F(NameStates, TheNameOfARestrictedGroupStaysClosed) {
  start(4);
  const std::array readers{&join(2, "*"), &join(2, "a", {.queue_group = "q"})};
  ASSERT_FALSE(cluster->create(0, "a", {.admitted = {3}}));
  ASSERT_FALSE(cluster->create(0, "b", {}));
  ASSERT_FALSE(cluster->forbid_publishing(0, "b"));
  for (const char* name : {"a", "b"}) {
    ASSERT_FALSE(cluster->remove(0, name));
    cluster->send(1, {name});
    cluster->run_for(5s);
    EXPECT_EQ(error_cause(sent().back().error), ErrorCause::deleted);
  }
  for (const VirtualSubscriber* reader : readers) EXPECT_EQ(numbers(*reader), Numbers{});
}

TEST_F(NameStates, ANameThatIsPublishedToDoesNotExpire) {
  config.overlay.scribe.empty_group_expiry = 20s;
  start(4);
  join(2, "temp").leave();
  for (int step = 0; step < 12; ++step, cluster->run_for(10s)) cluster->send(1, {"temp"});
  EXPECT_TRUE(all_acknowledged());
  EXPECT_EQ(last_of("temp"), Numbers{11});
}

TEST_F(NameStates, ARequestToAllEndsWithTheLastReplyAfterARestart) {
  for (const GroupMode mode : {GroupMode::best_effort, GroupMode::ordered}) {
    for (const NodeIndex victim : {2U, 4U}) {
      start(4);
      ASSERT_EQ(add_root(PeerCluster::id_of("ask")), 4U);
      ASSERT_FALSE(cluster->create(0, "ask", {mode}));
      for (const NodeIndex node : {2, 3, 4}) join(node, "ask", {.requests = 1});
      cluster->run_for(2s);
      cluster->kill_and_reset(victim);
      cluster->run_for(5s);
      cluster->restart(victim);
      run_until([&] { return cluster->serves(victim); });
      join(victim, "ask", {.requests = 1});
      cluster->run_for(3s);
      cluster->send(1, {"ask"}, {.kind = SendKind::request_to_all});
      cluster->run_for(200ms);
      EXPECT_EQ(sent().back().answered_by.size(), 3U) << victim;
    }
  }
}

TEST_F(NameStates, AQueueGroupOfALogGetsEachStoredMessageOnce) {
  start(4);
  const auto& worker = join(2, "sales", {.queue_group = "w"});
  const auto& stranger = join(3, "sales", {.queue_group = "other"});
  ASSERT_FALSE(cluster->create(0, "sales", {GroupMode::durable, {2}, "sales.>"}));
  publish_for(100ms, 1, "sales");
  publish_for(200ms, 1, "sales.eu", 1, {.id = "once"});
  publish_for(100ms, 1, "sales.us");
  const auto& pattern = join(3, "sales.*", {.queue_group = "w"});
  publish_for(100ms, 1, "sales.us");
  EXPECT_EQ(numbers(worker), (Numbers{0, 1, 3}));
  EXPECT_EQ(numbers(pattern), Numbers{4});
  EXPECT_EQ(numbers(stranger), Numbers{});
}

TEST_F(NameStates, AWorkerOfALogHandsItsSubjectsBack) {
  start(4);
  ASSERT_FALSE(cluster->create(0, "sales", {GroupMode::durable, {}, "sales.>"}));
  auto& slow = join(2, "sales",
                    {.queue_group = "w",
                     .queue_messages_max = 8,
                     .flow = FlowPolicy::wait,
                     .batch = 1,
                     .pause = 1s});
  publish_for(1s, 1, "sales.eu", 5);
  const auto& other = join(3, "sales", {.queue_group = "w"});
  slow.leave();
  cluster->run_for(5s);
  EXPECT_EQ(numbers(slow).size() + numbers(other).size(), 50U);
}

TEST_F(NameStates, AWorkerOfASubjectMayJoinAndLeaveThoseOfItsLog) {
  start(4);
  ASSERT_FALSE(cluster->create(0, "sales", {GroupMode::durable, {}, "sales.>"}));
  const auto& of_log = join(2, "sales", {.queue_group = "w"});
  for (NodeIndex node = 0; node < 4; ++node) stream(node, "sales.eu", 400);
  cluster->run_for(500ms);
  auto& of_subject = cluster->subscribe(3, "sales.*", {.queue_group = "w"});
  cluster->run_for(1s);
  of_subject.leave();
  cluster->run_for(5s);
  EXPECT_EQ(numbers(of_log).size() + numbers(of_subject).size(), 1600U);
}

TEST_F(NameStates, TheLastMessageOfASubjectComesFromItsLog) {
  start(4);
  ASSERT_FALSE(cluster->create(0, "sales", {GroupMode::durable, {}, "sales.>"}));
  cluster->send(1, {"sales.eu", "sales.eu", "sales.us"});
  cluster->run_for(1s);
  EXPECT_EQ(last_of("sales.eu"), Numbers{1});
  EXPECT_EQ(last_of("sales.none"), Numbers{});
}

TEST_F(NameStates, TheLastMessageOfASubjectDoesNotWaitForARootToRecover) {
  start(4);
  ASSERT_FALSE(cluster->create(0, "sales", {GroupMode::durable, {}, "sales.>"}));
  const NodeIndex root = add_root(PeerCluster::id_of("sales.eu"));
  publish_for(100ms, 1, "sales.eu");
  cluster->kill_and_reset(root);
  cluster->run_for(1s);
  cluster->restart(root);
  run_until([&] { return cluster->serves(root); });
  EXPECT_EQ(last_of("sales.eu"), Numbers{0});
}

TEST_F(NameStates, APatternThatWasAwayGivesNoStaleLastMessage) {
  for (const bool native : {false, true}) {
    start(4);
    auto& pattern = join(2, "door.*", {.native = native});
    publish_for(100ms, 1, "door.1");
    pattern.leave();
    cluster->run_for(1s);
    publish_for(100ms, 1, "door.1");
    join(2, "door.*", {.native = native});
    publish_for(100ms, 1, "door.2");
    EXPECT_EQ(last_of("door.1"), Numbers{});
    EXPECT_EQ(last_of("door.2"), Numbers{2});
  }
}

TEST_F(NameStates, ARouteRepeatsNothingWhenItsGroupBecomesDurable) {
  config.overlay.scribe.sends_directly = false;
  start(3);
  add_root(PeerCluster::id_of("a"));
  const NodeIndex distant = add({.place = {600, 0}});
  const std::array readers{&join(1, "a"), &join(distant, "a", {.native = false})};
  stream(distant, "a", 400);
  cluster->run_for(500ms);
  ASSERT_FALSE(cluster->create(2, "a", {GroupMode::durable}));
  cluster->run_for(10s);
  for (const VirtualSubscriber* reader : readers) expect_all_in_order(*reader);
}

}  // namespace
}  // namespace canopy::sim
