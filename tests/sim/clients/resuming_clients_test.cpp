// A client's subscriptions continue where they were, at the same daemon or at another.
#include "sim/clients/client_fixture.hpp"

namespace canopy::sim {
namespace {

// The parameter is the name or pattern of the subscriptions.
class ResumingClient : public ClientFixture, public testing::WithParamInterface<const char*> {
 protected:
  void SetUp() override {
    ClientFixture::SetUp();
    ASSERT_FALSE(cluster->create(0, "a.ordered", {GroupMode::ordered}));
    ASSERT_FALSE(cluster->create(0, "a.log", {GroupMode::durable}));
    // Neither a root nor the gateway ends here. tests/sim/cluster has those cases.
    if (cluster->root_of(PeerCluster::id_of(name)) == first) ++first;
  }

  void restart_under_load(Ending how) {
    const ClientSubscriber& staying = subscribe(local(first), GetParam());
    VirtualClient& client = remote({first, 0});
    const ClientSubscriber& moving = subscribe(client, GetParam());
    feed(0, name, 20s);
    cluster->run_for(3s);
    end_daemon(first, how);
    cluster->run_for(9s);
    start_daemon(first);
    cluster->run_for(20s);
    EXPECT_EQ(client.daemon(), 0U);
    expect_everything(staying);
    expect_everything(moving);
  }

  const std::string name = std::string_view(GetParam()) == "b.*" ? "b.x" : GetParam();
  NodeIndex first = 1;
};

TEST_P(ResumingClient, MissesNothingWhenItsDaemonRestarts) { restart_under_load(Ending::stop); }

TEST_P(ResumingClient, MissesNothingWhenItsDaemonCrashes) { restart_under_load(Ending::kill); }

TEST_P(ResumingClient, MissesNothingWhenItIsCutOffFromItsServer) {
  const ClientSubscriber& reader =
      subscribe(connect({.host = 0, .servers = {first, 0}}), GetParam());
  feed(0, name, 20s);
  cluster->run_for(3s);
  cluster->cut({first}, 15s);
  cluster->run_for(50s);
  EXPECT_TRUE(reader.record().has_resumed);
  expect_everything(reader);
}

TEST_P(ResumingClient, KeepsWhatItHasNotReadYet) {
  ClientSubscriber& reader = subscribe(remote({first, 0}), GetParam(), {.batch = 1, .pause = 1s});
  cluster->send(0, std::vector(50, name));
  cluster->run_for(3s);
  end_daemon(first, Ending::kill);
  cluster->send(0, std::vector(50, name));
  cluster->run_for(5s);
  reader.hurry();
  cluster->run_for(10s);
  expect_everything(reader);
}

TEST_P(ResumingClient, GetsEverythingOrIsToldAfterALongAbsence) {
  const ClientSubscriber& reader = subscribe(local(first), GetParam());
  feed(0, name, 100s);
  cluster->run_for(3s);
  end_daemon(first, Ending::kill);
  cluster->run_for(90s);
  start_daemon(first);
  cluster->run_for(50s);
  EXPECT_EQ(numbers(reader).back(), sent().size() - 1);
  EXPECT_TRUE(numbers(reader).size() == sent().size() || !reader.record().losses.empty());
}

INSTANTIATE_TEST_SUITE_P(Modes, ResumingClient,
                         testing::Values("a.plain", "a.ordered", "a.log", "b.*"));

using ResumingClients = ClientFixture;

TEST_F(ResumingClients, AReplayKeepsItsEndAtAnotherDaemon) {
  ASSERT_FALSE(cluster->create(0, "log", {GroupMode::durable}));
  for (int count = 0; count < 300; ++count) cluster->send(0, {"log"}, {.bytes = 1000});
  run_until([&] { return all_acknowledged(); });
  ClientSubscriber& reader = subscribe(
      remote({2, 3}), "log",
      {.queue_messages_max = 10, .replays = true, .batch = 1, .pause = 1s, .until_end = true});
  cluster->send(0, {"log"});
  run_until([&] { return all_acknowledged(); });
  end_daemon(2, Ending::stop);
  reader.hurry();
  cluster->run_for(5s);
  EXPECT_TRUE(reader.record().has_resumed);
  EXPECT_EQ(numbers(reader).size(), 300U);
  EXPECT_FALSE(reader.is_reading());
  EXPECT_FALSE(reader.record().error);
}

TEST_F(ResumingClients, AReplayKeepsItsEndIfItsDaemonCrashesRightAfterTheJoin) {
  ASSERT_FALSE(cluster->create(0, "log", {GroupMode::durable}));
  for (int count = 0; count < 300; ++count) cluster->send(0, {"log"}, {.bytes = 1000});
  run_until([&] { return all_acknowledged(); });
  ClientSubscriber& reader =
      local(2).subscribe("log", {.queue_messages_max = 10, .replays = true, .until_end = true});
  // With such short steps, the answer to the join is the last that the client gets.
  for (const MonoTime end = cluster->now() + 1s; !reader.is_reading(); cluster->run_for(10us))
    ASSERT_LT(cluster->now(), end);
  end_daemon(2, Ending::kill);
  cluster->send(0, {"log"});
  run_until([&] { return all_acknowledged(); });
  start_daemon(2);
  cluster->run_for(10s);
  EXPECT_TRUE(reader.record().has_resumed);
  EXPECT_EQ(numbers(reader).size(), 300U);
  EXPECT_FALSE(reader.is_reading());
}

TEST_F(ResumingClients, ARollingRestartLosesNothing) {
  std::vector<const ClientSubscriber*> readers;
  for (const char* name : {"a.x", "a.*"}) {
    readers.push_back(&subscribe(remote({1, 2, 3, 4}), name));
    for (NodeIndex node = 1; node < 5; ++node) readers.push_back(&subscribe(local(node), name));
  }
  VirtualClient& publisher = remote({1, 2, 3, 4});
  feed([&] { publisher.send({"a.x"}); }, 40s);
  for (NodeIndex turn = 0; turn < 8; ++turn, cluster->run_for(3s)) {
    end_daemon(1 + turn % 4, Ending::stop);
    start_daemon(1 + turn % 4);
  }
  cluster->run_for(30s);
  EXPECT_EQ(publisher.connections(), 9U);
  for (const ClientSubscriber* reader : readers) expect_everything(*reader);
}

}  // namespace
}  // namespace canopy::sim
