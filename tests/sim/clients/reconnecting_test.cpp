// Clients whose daemon ends, falls silent or loses its majority.
#include "sim/clients/client_fixture.hpp"

namespace canopy::sim {
namespace {

using Reconnecting = ClientFixture;

TEST_F(Reconnecting, PublishesWaitForTheDaemonToReturn) {
  VirtualClient& client = local(2);
  const ClientSubscriber& reader = subscribe(local(3), "g");
  end_daemon(2, Ending::kill);
  client.send({"g", "g"});
  cluster->run_for(10s);
  EXPECT_EQ(sent().front().completions, 0U);
  start_daemon(2);
  client.send({"g"});
  cluster->run_for(5s);
  EXPECT_TRUE(all_acknowledged());
  expect_all_in_order(reader);
}

TEST_F(Reconnecting, AnycastsAndRequestsKeepTheirDeadlinesWhileTheDaemonIsAway) {
  VirtualClient& client = local(2);
  end_daemon(2, Ending::kill);
  cluster->run_for(10ms);
  client.send({"g"}, {.kind = SendKind::to_one, .within = 50ms});
  client.send({"g"}, {.kind = SendKind::request, .within = 50ms});
  cluster->run_for(1s);
  for (const SentRecord& call : sent()) {
    EXPECT_EQ(call.error, errc::timed_out);
    EXPECT_EQ(call.completed_at - call.sent_at, 50ms);
  }
}

TEST_F(Reconnecting, ALogStoresOnceWhatIsSentAgainAfterACrash) {
  ASSERT_FALSE(cluster->create(0, "log", {GroupMode::durable}));
  const ClientSubscriber& reader = subscribe(local(0), "log");
  VirtualClient& publisher = remote({2, 3});
  publisher.send({"log"});
  cluster->run_for(1s);
  // The log stores these, but its answers do not reach the daemon.
  cluster->stall_links_to(2, 1s);
  publisher.send({"log", "log", "log"});
  run_until([&] { return numbers(reader).size() == 4; });
  ASSERT_FALSE(all_acknowledged());
  end_daemon(2, Ending::kill);
  cluster->run_for(10s);
  EXPECT_EQ(publisher.daemon(), 3U);
  expect_everything(reader);
}

TEST_F(Reconnecting, APublisherRepeatsNothingWhenItsDaemonStops) {
  const ClientSubscriber& reader = subscribe(local(0), "g");
  VirtualClient& publisher = remote({2, 3});
  feed([&] { publisher.send({"g", "g"}); }, 5s);
  cluster->run_for(2s);
  end_daemon(2, Ending::stop);
  cluster->run_for(8s);
  EXPECT_EQ(publisher.daemon(), 3U);
  expect_everything(reader);
}

TEST_F(Reconnecting, AClientWaitsOutAPauseOfItsOnlyServer) {
  VirtualClient& client = remote({2});
  const ClientSubscriber& reader = subscribe(client, "g");
  feed(1, "g", 25s);
  cluster->run_for(2s);
  cluster->pause(2, 20s);
  cluster->run_for(40s);
  EXPECT_EQ(client.connections(), 1U);
  expect_everything(reader);
}

TEST_F(Reconnecting, AClientLeavesItsOnlyServerAfter45SecondsOfSilence) {
  VirtualClient& client = remote({2});
  cluster->pause(2, 60s);
  cluster->run_for(44s);
  EXPECT_TRUE(client.is_online());
  cluster->run_for(3s);
  EXPECT_FALSE(client.is_online());
  run_until([&] { return client.is_online(); });
}

TEST_F(Reconnecting, AClientLeavesASilentServerInTimeToResume) {
  VirtualClient& client = remote({2, 3});
  const ClientSubscriber& reader = subscribe(client, "g");
  feed(1, "g", 25s);
  cluster->run_for(2s);
  cluster->pause(2, 40s);
  cluster->run_for(15s);
  EXPECT_EQ(client.daemon(), 3U);
  cluster->run_for(40s);
  expect_everything(reader);
}

TEST_F(Reconnecting, AClientLeavesAMinorityAfter20SecondsAndOnlyForAMajority) {
  const VirtualClient& moving = remote({3, 4, 1});
  const VirtualClient& staying = remote({3, 4});
  cluster->cut({3, 4}, 60s);
  cluster->run_for(20s);
  EXPECT_EQ(moving.daemon(), 3U);
  cluster->run_for(20s);
  EXPECT_EQ(moving.daemon(), 1U);
  EXPECT_EQ(moving.connections(), 2U);
  EXPECT_EQ(staying.connections(), 1U);
  cluster->run_for(40s);
}

TEST_F(Reconnecting, StoppingFlushesOrSaysThatItCouldNot) {
  const ClientSubscriber& reader = subscribe(local(1), "g");
  VirtualClient& online = local(2);
  online.send({"g"});
  online.stop();
  run_until([&] { return online.stop_outcome().has_value(); });
  EXPECT_EQ(online.stop_outcome(), boost::system::error_code());
  cluster->run_for(1s);
  expect_everything(reader);

  VirtualClient& offline = local(2);
  end_daemon(2, Ending::kill);
  offline.send({"g"});
  offline.stop();
  run_until([&] { return offline.stop_outcome().has_value(); });
  EXPECT_EQ(*offline.stop_outcome(), errc::timed_out);
  EXPECT_EQ(sent().back().error, errc::shutting_down);
}

}  // namespace
}  // namespace canopy::sim
