// The Sync events of subscriptions whose daemon, majority or log is out of reach.
#include <ranges>

#include "sim/clients/client_fixture.hpp"

namespace canopy::sim {
namespace {

struct SyncedKind {
  const char* label;
  std::optional<GroupMode> mode;  // if the group is created
  const char* subscription = "g.a";
  const char* queue_group = "";
};

class OutOfTouch : public ClientFixture, public testing::WithParamInterface<SyncedKind> {
 protected:
  ClientSubscriber& subscribe_at(NodeIndex node) {
    if (GetParam().mode) {
      EXPECT_FALSE(cluster->create(0, "g.a", {*GetParam().mode}));
    }
    return subscribe(local(node), GetParam().subscription, {.queue_group = GetParam().queue_group});
  }

  static std::vector<SyncState> states_of(const ClientSubscriber& subscriber) {
    return subscriber.record().syncs | std::views::transform(&SyncRecord::state) |
           std::ranges::to<std::vector>();
  }

  // Before `caught_up`, it has had all that was acknowledged by `time`, or a report of a loss.
  void expect_caught_up(const ClientSubscriber& subscriber, MonoTime time) const {
    const SyncRecord& last = subscriber.record().syncs.back();
    EXPECT_LT(last.at, time + 30s);
    if (last.losses_before != 0 || *GetParam().queue_group != '\0') return;
    EXPECT_EQ(subscriber.record().losses.size(), 0U);
    const std::vector<std::size_t> received = numbers(subscriber);
    for (const std::size_t late : received | std::views::drop(last.messages_before))
      EXPECT_GE(sent()[late].completed_at, time) << "message " << late;
  }
};

TEST_P(OutOfTouch, AnIsolatedSubscriberIsToldAndThenCatchesUp) {
  const ClientSubscriber& isolated = subscribe_at(3);
  for (const Duration outage : {15s, 18s, 25s, 100s}) {
    const std::size_t earlier = isolated.record().syncs.size();
    const MonoTime began = cluster->now() + 2s;
    feed(0, "g.a", outage);
    cluster->run_for(2s);
    cluster->cut({3}, outage);
    cluster->run_for(outage + 2min);
    const SyncState reason =
        GetParam().mode == GroupMode::durable ? SyncState::log_unreachable : SyncState::no_majority;
    const std::vector<SyncState> states = states_of(isolated);
    ASSERT_EQ(std::vector(states.begin() + static_cast<std::ptrdiff_t>(earlier), states.end()),
              (std::vector{reason, SyncState::caught_up}));
    EXPECT_LT(isolated.record().syncs[earlier].at, began + 12s);
    expect_caught_up(isolated, began + outage);
  }
}

TEST_P(OutOfTouch, TheMajorityIsToldNothing) {
  const ClientSubscriber& subscriber = subscribe_at(1);
  feed(0, "g.a", 30s);
  cluster->cut({3, 4}, 20s);
  cluster->run_for(1min);
  EXPECT_EQ(states_of(subscriber), std::vector<SyncState>{});
}

TEST_P(OutOfTouch, AClientIsToldOfItsDaemonsRestart) {
  const ClientSubscriber& subscriber = subscribe_at(3);
  feed(0, "g.a", 12s);
  cluster->run_for(2s);
  end_daemon(3, Ending::kill);
  cluster->run_for(5s);
  EXPECT_EQ(states_of(subscriber), std::vector{SyncState::daemon_unreachable});
  const MonoTime restarted = cluster->now();
  start_daemon(3);
  cluster->run_for(1min);
  ASSERT_EQ(states_of(subscriber),
            (std::vector{SyncState::daemon_unreachable, SyncState::caught_up}));
  expect_caught_up(subscriber, restarted);
}

TEST_P(OutOfTouch, AClientIsToldOfItsDaemonsPause) {
  const ClientSubscriber& subscriber = subscribe_at(3);
  for (const Duration pause : {10s, 18s, 58s}) {
    const std::size_t earlier = subscriber.record().syncs.size();
    feed(0, "g.a", pause + 5s);
    cluster->run_for(2s);
    cluster->pause(3, pause);
    cluster->run_for(pause);
    const MonoTime resumed = cluster->now();
    ASSERT_EQ(subscriber.record().syncs.size(), earlier + 1);
    EXPECT_EQ(states_of(subscriber).back(), SyncState::daemon_unreachable);
    cluster->run_for(2min);
    ASSERT_EQ(states_of(subscriber).back(), SyncState::caught_up);
    expect_caught_up(subscriber, resumed);
  }
}

INSTANTIATE_TEST_SUITE_P(, OutOfTouch,
                         testing::Values(SyncedKind{"plain", {}},
                                         SyncedKind{"created", GroupMode::best_effort},
                                         SyncedKind{"ordered", GroupMode::ordered},
                                         SyncedKind{"durable", GroupMode::durable},
                                         SyncedKind{"pattern", {}, "g.*"},
                                         SyncedKind{"worker", {}, "g.a", "workers"}),
                         [](const auto& instance) { return instance.param.label; });

}  // namespace
}  // namespace canopy::sim
