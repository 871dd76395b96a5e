// A host on a slow link delays nobody else if its subscribers have the flow policy `drop`.
#include <fmt/format.h>

#include "overlay/scribe/common/crowding.hpp"
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

struct Path {
  const char* name = "";
  NodeIndex healthy = 1;         // subscribers
  std::uint64_t link_rate = 20;  // of the other hosts, as a multiple of the stream's rate
  bool direct = true;
  bool native = true;
  bool pattern = false;
  GroupMode mode = GroupMode::best_effort;
  bool deep = false;
  bool slow_root = false;
  FlowPolicy healthy_flow = FlowPolicy::automatic;
};

constexpr Path all_paths[] = {
    {.name = "Tree", .direct = false},
    {.name = "TreeOfTerminals", .healthy = 3, .direct = false, .healthy_flow = FlowPolicy::drop},
    {.name = "DeepTree", .healthy = 20, .link_rate = 100, .direct = false, .deep = true},
    {.name = "Ordered", .mode = GroupMode::ordered},
    {.name = "OrderedRelayPlan", .healthy = 8, .link_rate = 3, .mode = GroupMode::ordered},
    {.name = "DirectPath"},
    {.name = "DirectPathFromTheSlowHost", .slow_root = true},
    {.name = "Route", .native = false},
    {.name = "Pattern", .pattern = true},
    {.name = "PatternRoute", .native = false, .pattern = true},
    {.name = "RelayPlan", .healthy = 8, .link_rate = 3},
    {.name = "BusyGroupOfTheSlowHost", .healthy = 8, .link_rate = 3, .slow_root = true},
    {.name = "Carrier", .healthy = 8, .link_rate = 3, .native = false},
};

class SlowHost : public ClusterFixture {
 protected:
  static constexpr NodeIndex publisher = 1;
  static constexpr const char* name = "a.x";

  void prepare(const Path& path, std::uint64_t stream_rate, FlowPolicy slow_flow) {
    rate = stream_rate;
    config.overlay.scribe.sends_directly = path.direct;
    if (path.deep) {
      config.overlay.pastry.b = 1;
      config.overlay.pastry.leaf_set_size = 4;
    }
    start(2 + path.healthy);
    const NodeIndex root = add_root(PeerCluster::id_of(name));
    slow_host = path.slow_root ? root : add({});
    cluster->run_for(3s);
    if (path.mode != GroupMode::best_effort) {
      ASSERT_FALSE(cluster->create(0, name, {path.mode}));
    }
    const std::string subject = path.pattern ? "a.*" : name;
    for (NodeIndex node = 2; node < 2 + path.healthy; ++node)
      healthy.push_back(&join(node, subject, {.flow = path.healthy_flow, .native = path.native}));
    slow =
        &join(slow_host, subject, {.flow = slow_flow, .pause = slow_pause, .native = path.native});
    limit_links(path.link_rate * rate);
    limit_slow_host(rate / 10);
  }

  void limit_slow_host(std::uint64_t bytes_per_second) {
    cluster->simulation().links().set_rates(slow_host, {bytes_per_second, bytes_per_second});
  }

  // A root has to carry a group's first messages.
  void begin_path() { publish_for(1s, publisher, name); }

  void stream_for(Duration span) {
    for (const MonoTime end = cluster->now() + span; cluster->now() < end; cluster->run_for(10ms)) {
      cluster->send(publisher, {name}, {.bytes = rate / 100});
    }
  }

  Duration p99_delay(const VirtualSubscriber& subscriber, MonoTime since = {}) const {
    std::vector<Duration> delays;
    for (const ReceivedRecord& got : subscriber.record().received)
      if (sent()[got.number].sent_at >= since)
        delays.push_back(got.at - sent()[got.number].sent_at);
    std::ranges::sort(delays);
    return delays.empty() ? Duration::max() : delays[delays.size() * 99 / 100];
  }

  // The checker then sees whether every loss was reported.
  void let_slow_host_catch_up() {
    limit_slow_host(100 * rate);
    cluster->run_for(15s);
  }

  std::uint64_t rate = 0;  // bytes per second
  Duration slow_pause = {};
  NodeIndex slow_host = 0;
  std::vector<const VirtualSubscriber*> healthy;
  VirtualSubscriber* slow = nullptr;
};

class SlowHostOnPath : public SlowHost,
                       public testing::WithParamInterface<std::tuple<Path, std::uint64_t>> {};

TEST_P(SlowHostOnPath, DelaysNobodyElse) {
  const auto& [path, stream_rate] = GetParam();
  prepare(path, stream_rate, FlowPolicy::drop);
  if (path.slow_root) begin_path();
  stream_for(20s);
  cluster->run_for(300ms);
  for (const VirtualSubscriber* subscriber : healthy) {
    expect_all_in_order(*subscriber);
    EXPECT_LT(p99_delay(*subscriber), 300ms);
  }
  EXPECT_TRUE(all_acknowledged());
  // Its link has room for a tenth of the messages, but leaving a relay plan can cost a window.
  EXPECT_GT(numbers(*slow).size(), path.link_rate < 10 ? 0 : sent().size() / 20);
  let_slow_host_catch_up();
  EXPECT_TRUE(std::ranges::is_sorted(numbers(*slow)));
  EXPECT_TRUE(numbers(*slow).size() == sent().size() || !slow->record().losses.empty());
}

INSTANTIATE_TEST_SUITE_P(All, SlowHostOnPath,
                         testing::Combine(testing::ValuesIn(all_paths),
                                          testing::Values(500'000, 3'000'000)),
                         [](const auto& test) {
                           return fmt::format("{}At{}", std::get<0>(test.param).name,
                                              std::get<1>(test.param));
                         });

class SlowHostWithPolicy : public SlowHost, public testing::WithParamInterface<Path> {};

// A tenth of this stream is above the minimum rate of the policy `auto`.
TEST_P(SlowHostWithPolicy, IsWaitedForUnlessItDrops) {
  prepare(GetParam(), 3'000'000, FlowPolicy::automatic);
  stream_for(4s);
  cluster->run_for(45s);
  expect_all_in_order(*slow);
  EXPECT_TRUE(slow->record().losses.empty());
}

TEST_P(SlowHostWithPolicy, IsWaitedForOnceAnotherSubscriberWantsThat) {
  prepare(GetParam(), 3'000'000, FlowPolicy::drop);
  stream_for(1s);
  const auto& waiting =
      join(slow_host, name, {.flow = FlowPolicy::wait, .native = GetParam().native});
  const std::size_t before = sent().size();
  stream_for(4s);
  cluster->run_for(60s);
  const auto is_later = [&](std::size_t number) { return number >= before; };
  EXPECT_EQ(std::ranges::count_if(numbers(waiting), is_later), sent().size() - before);
}

TEST_P(SlowHostWithPolicy, LosesNothingOnceItsLinkIsFastAgain) {
  prepare(GetParam(), 3'000'000, FlowPolicy::drop);
  stream_for(4s);
  let_slow_host_catch_up();
  const std::size_t missed = sent().size() - numbers(*slow).size();
  const MonoTime since = cluster->now();
  stream_for(2s);
  cluster->run_for(1s);
  EXPECT_EQ(numbers(*slow).size() + missed, sent().size());
  EXPECT_LT(p99_delay(*slow, since), 100ms);
}

TEST_P(SlowHostWithPolicy, DelaysNobodyWhenItsSubscriberJoinsAgain) {
  slow_pause = 1ms;  // tells the checker that it may be behind when it leaves
  prepare(GetParam(), 3'000'000, FlowPolicy::drop);
  stream_for(5s);
  slow->leave();
  stream_for(1s);
  cluster->subscribe(slow_host, name, {.flow = FlowPolicy::drop, .native = GetParam().native});
  stream_for(20s);
  cluster->run_for(300ms);
  EXPECT_TRUE(all_acknowledged());
  expect_all_in_order(*healthy.front());
  EXPECT_LT(p99_delay(*healthy.front()), 300ms);
  let_slow_host_catch_up();
}

// The publisher's own link is the limit here, so passing over its receivers would help nobody.
TEST_P(SlowHostWithPolicy, LosesNothingIfAllAreEquallySlow) {
  Path path = GetParam();
  path.healthy = 14;
  path.healthy_flow = FlowPolicy::drop;
  prepare(path, 6'000'000, FlowPolicy::drop);
  limit_links(rate);
  for (int count = 0; count < 400; ++count)
    cluster->send(publisher, {name}, {.bytes = 60'000, .sender = 1});
  cluster->run_for(8s);
  for (const VirtualSubscriber* subscriber : healthy) expect_all_in_order(*subscriber);
  expect_all_in_order(*slow);
}

TEST_P(SlowHostWithPolicy, LosesNothingInACutOfUnderASecond) {
  prepare(GetParam(), 100'000, FlowPolicy::drop);
  limit_slow_host(20 * rate);
  stream_for(2s);
  cluster->cut({slow_host}, 600ms);
  stream_for(3s);
  cluster->run_for(5s);
  expect_all_in_order(*slow);
}

TEST_P(SlowHostWithPolicy, StillLosesNothingInAnOutage) {
  prepare(GetParam(), 1'000'000, FlowPolicy::drop);
  limit_slow_host(20 * rate);
  stream_for(2s);
  cluster->cut({slow_host}, 12s);
  stream_for(16s);
  cluster->run_for(20s);
  expect_all_in_order(*slow);
}

INSTANTIATE_TEST_SUITE_P(All, SlowHostWithPolicy,
                         testing::Values(Path{.name = "Tree", .direct = false},
                                         Path{.name = "DirectPath"},
                                         Path{.name = "Route", .native = false}),
                         [](const auto& test) { return test.param.name; });

TEST_F(SlowHost, ItsBacklogDoesNotStopAnotherGroup) {
  prepare({.direct = false}, 3'000'000, FlowPolicy::drop);
  std::string other = "b";
  while (cluster->root_of(PeerCluster::id_of(other)) != cluster->root_of(PeerCluster::id_of(name)))
    other += "b";
  const auto& beside = join(2, other, {.flow = FlowPolicy::wait});
  join(slow_host, other, {.flow = FlowPolicy::wait});
  stream_for(5s);
  cluster->send(publisher, {other}, {.bytes = 20'000});
  stream_for(1s);
  EXPECT_EQ(beside.record().received.size(), 1U);
  EXPECT_LT(longest_delay(beside), 300ms);
  let_slow_host_catch_up();
}

TEST_F(SlowHost, ReadsTheRestOfALogAtOnceWhenItsLinkIsFastAgain) {
  prepare({.mode = GroupMode::durable}, 2'500'000, FlowPolicy::drop);
  stream_for(12s);
  let_slow_host_catch_up();
  expect_all_in_order(*slow);
}

TEST_F(SlowHost, SlowTerminalsDoNotMakeTheirPublisherCrowded) {
  prepare({.healthy = 3, .native = false, .healthy_flow = FlowPolicy::drop}, 2'500'000,
          FlowPolicy::drop);
  for (const NodeIndex node : {3U, 4U})
    cluster->simulation().links().set_rates(node, {rate / 10, rate / 10});
  stream_for(12s);
  EXPECT_FALSE(cluster->simulation().peer(publisher).scribe().crowding().is_crowded());
  EXPECT_LT(longest_delay(*healthy.front()), 300ms);
  limit_links(100 * rate);
  let_slow_host_catch_up();
}

TEST_F(SlowHost, ASolePublisherEscapesFromItsRootsBacklog) {
  prepare({.slow_root = true}, 500'000, FlowPolicy::drop);
  const MonoTime since = cluster->now() + 45s;
  stream_for(50s);
  EXPECT_LT(p99_delay(*healthy.front(), since), 300ms);
  let_slow_host_catch_up();
}

TEST_F(SlowHost, PublishersReportARootThatLimitsThem) {
  prepare({.mode = GroupMode::ordered, .slow_root = true}, 1'000'000, FlowPolicy::drop);
  const auto reports = [&] {
    return cluster->simulation().peer(publisher).scribe().counters().slow_root_waits;
  };
  publish_for(1s, publisher, name);
  EXPECT_EQ(reports(), 0U);
  for (int round = 0; round < 100; ++round, cluster->run_for(100ms))
    for (const NodeIndex node : {0U, publisher}) cluster->send(node, {name}, {.bytes = 20'000});
  EXPECT_GT(reports(), 0U);
  let_slow_host_catch_up();
  EXPECT_EQ(numbers(*healthy.front()).size(), sent().size());
}

}  // namespace
}  // namespace canopy::sim
