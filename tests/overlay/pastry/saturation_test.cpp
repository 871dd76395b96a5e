// A full link or a starved processor must not look like a failed peer.
#include <gtest/gtest.h>

#include "overlay/pastry/hop_acks.hpp"
#include "overlay/pastry/prober.hpp"
#include "overlay/pastry/recorder.hpp"

namespace canopy::pastry::test {
namespace {

class SaturationTest : public ::testing::Test, protected Part {
 protected:
  // Probes the peer, and returns the time until it has failed, up to a minute.
  Duration time_to_fail(const std::function<void(Duration elapsed)>& each_step) {
    const MonoTime start = env.time;
    prober.probe(peer, goal::life);
    while (env.time < start + 1min && prober.expire().empty()) {
      env.time += 100ms;
      each_step(env.time - start);
    }
    return env.time - start;
  }

  void three_peers_answer(Duration distance, Duration took) {
    state.active = true;
    for (const char* id : {"10", "20", "30"})
      state.measured(entry(id, distance_of(distance)), took);
  }
  // The hung peer's machine still acknowledges every byte.
  Duration time_to_evict_hung_peer() {
    return time_to_fail([&](Duration) {
      ++env.progress.committed;
      env.progress.delivered = env.progress.committed;
    });
  }

  Prober prober{state};
  const PeerRef peer = env.peer("90");
};

TEST_F(SaturationTest, APeerFailsOnlyAfterItsBytesHaveStoppedArriving) {
  const Duration time = time_to_fail([&](Duration elapsed) {
    if (elapsed <= 10s) env.progress.received_at = env.time;
  });
  EXPECT_GT(time, 10s);
  EXPECT_LE(time, 12s);
}

TEST_F(SaturationTest, AProbeDoesNotCountWhileItWaitsOnAMovingLink) {
  env.progress.committed = 5000;
  const Duration time = time_to_fail([&](Duration) {
    env.progress.delivered += 100;
    env.progress.committed = std::max(env.progress.committed, env.progress.delivered);
  });
  EXPECT_GT(time, 5s);
  EXPECT_LE(time, 7s);
}

TEST_F(SaturationTest, AStuckLinkOrASinglePauseDelaysNothing) {
  env.progress.committed = 5000;
  state.health.woke(1h, config, env.time);
  EXPECT_EQ(time_to_fail([](Duration) {}), 1500ms);
}

TEST_F(SaturationTest, AStarvedNodeWaitsLongerButNotForEver) {
  const auto starve = [&](Duration) { state.health.woke(200ms, config, env.time); };
  EXPECT_EQ(time_to_fail(starve), (3 + LocalHealth::strain_max) * config.probe_timeout);
  env.time += 20s;
  EXPECT_EQ(time_to_fail([](Duration) {}), 1500ms);
}

TEST_F(SaturationTest, LateAnswersDelayTheEvictionOfAHungPeerOnlyWhileTheyLast) {
  three_peers_answer(1ms, 90ms);
  EXPECT_EQ(time_to_evict_hung_peer(), (3 + Prober::slow_waits_max) * config.probe_timeout);
  EXPECT_EQ(time_to_evict_hung_peer(), 1500ms);
}

TEST_F(SaturationTest, LateAnswersDoNotDelayTheEvictionOfAPeerThatIsCutOff) {
  three_peers_answer(1ms, 90ms);
  EXPECT_EQ(time_to_fail([&](Duration) { ++env.progress.committed; }), 1500ms);
}

TEST_F(SaturationTest, DistanceIsNotOverload) {
  three_peers_answer(80ms, 200ms);
  EXPECT_FALSE(state.is_overloaded());
}

TEST_F(SaturationTest, ALargeRoutedMessageIsNotRepeatedWhileItsLinkMoves) {
  HopAcks acks(state);
  wire::Routed message;
  message.body = std::make_shared<const wire::RoutedBody>(
      wire::Publish{.body = Buffer::copy_of(std::string(200'000, 'x'))});
  acks.add(peer, {}, message);
  const auto is_kept_after = [&](std::uint64_t delivered) {
    env.time += 1s;
    env.progress = {200'000, delivered};
    return acks.keep_waiting(acks.take_overdue().at(0));
  };
  EXPECT_TRUE(is_kept_after(50'000));
  EXPECT_TRUE(is_kept_after(100'000));
  EXPECT_FALSE(is_kept_after(100'000));
}

}  // namespace
}  // namespace canopy::pastry::test
