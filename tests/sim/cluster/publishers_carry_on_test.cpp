// Publishes during a pause or an outage wait instead of failing.
#include "sim/cluster/cluster_fixture.hpp"

namespace canopy::sim {
namespace {

class PublishersCarryOn : public ClusterFixture {
 protected:
  static constexpr NodeIndex publisher = 1;
  static constexpr NodeIndex home = 2;

  // A name of whose state the publisher has no copy, or else one of which it would have a copy.
  std::string distant_name(const std::string& prefix, bool is_distant = true) {
    for (int number = 0;; ++number) {
      std::string name = prefix + std::to_string(number);
      const Simulation& ring = cluster->simulation();
      unsigned closer = 0;
      for (NodeIndex node = 0; node < cluster->size(); ++node)
        closer += closer_to(PeerCluster::id_of(name), ring.id(node), ring.id(publisher)) ? 1 : 0;
      if (is_distant ? closer > config.overlay.scribe.root_replicas : closer < 2) return name;
    }
  }

  void publish_to_each(Duration span, const std::vector<std::string>& names) {
    for (const MonoTime end = cluster->now() + span; cluster->now() < end; cluster->run_for(200ms))
      for (const std::string& name : names) cluster->send(publisher, {name});
  }

  // Each publisher sends only one message, and so gets no direct path.
  std::string used_name() {
    std::string name = distant_name("used");
    subscriber = &join(home, name);
    cluster->send(3, {name});
    cluster->run_for(100ms);  // different publishers have no common order
    publish_for(100ms, publisher, name);
    return name;
  }

  boost::system::error_code outcome_within(Duration span, NodeIndex node, const std::string& name,
                                           const SendSetup& setup = {}) {
    cluster->send(node, {name}, setup);
    cluster->run_for(span);
    EXPECT_EQ(sent().back().completions, 1U);
    return sent().back().error;
  }

  void publish_through_outages(const std::vector<std::string>& names) {
    const std::vector<std::function<void()>> outages{[&] { cluster->cut({publisher}, 20s); },
                                                     [&] {
                                                       cluster->stall({publisher, 3, 4}, 20s);
                                                     },
                                                     [&] { cluster->cut_all(20s); },
                                                     [&] { cluster->pause(publisher, 20s); }};
    for (const auto& begin : outages) {
      publish_to_each(3s, names);
      for (const std::string& name : names) cluster->send(publisher, {name});
      begin();
      cluster->serves(publisher) ? publish_to_each(20s, names) : cluster->run_for(20s);
      cluster->run_for(6s);
      for (const SentRecord& one : sent())
        ASSERT_TRUE(one.acknowledged())
            << one.name << " in outage " << &begin - outages.data() << ": " << one.error.message();
      cluster->run_for(10s);
    }
    cluster->run_for(config.overlay.scribe.retention);
  }

  const VirtualSubscriber* subscriber = nullptr;
};

TEST_F(PublishersCarryOn, WithEveryKindOfName) {
  for (const NodeIndex peers : {10U, 30U}) {
    start(peers);
    std::vector names{distant_name("joined"), distant_name("created"), distant_name("ordered"),
                      distant_name("durable")};
    ASSERT_FALSE(cluster->create(0, names[1], {}));
    ASSERT_FALSE(cluster->create(0, names[2], {GroupMode::ordered}));
    ASSERT_FALSE(cluster->create(0, names[3], {GroupMode::durable}));
    for (const std::string& name : names) join(home, name);
    for (const std::string prefix : {"a", "b", "c", "d"}) {
      join(home, prefix + ".*");
      names.push_back(prefix + ".x");
    }
    join(home, names.emplace_back("jobs"), {.queue_group = "q"});
    join(home, names[1], {.queue_group = "q"});
    publish_through_outages(names);
  }
}

TEST_F(PublishersCarryOn, WithALimitOnCreators) {
  config.overlay.scribe.creators = std::make_shared<wire::Grant>(wire::Grant{.everybody = true});
  start(10);
  const std::string name = distant_name("created");
  ASSERT_FALSE(cluster->create(0, name, {}));
  const std::array subscribers{&join(home, name), &join(7, name), &join(8, name)};
  publish_through_outages({name});
  for (const VirtualSubscriber* one : subscribers) EXPECT_TRUE(one->is_reading());
}

TEST_F(PublishersCarryOn, WaitingMessagesKeepTheirOrderAndLeavePromptly) {
  start(10);
  const std::string name = used_name();
  cluster->cut({publisher}, 20s);
  publish_for(23s, publisher, name, 3);
  expect_all_in_order(*subscriber);
}

TEST_F(PublishersCarryOn, OtherNamesDoNotWait) {
  config.overlay.scribe.pending_publishes_max = 4;
  start(10);
  const std::string name = used_name();
  join(publisher, "local");
  cluster->cut({publisher}, 20s);
  publish_for(10s, publisher, name);
  EXPECT_EQ(sent().back().completions, 0U);
  EXPECT_FALSE(outcome_within(100ms, publisher, "local"));
  EXPECT_EQ(outcome_within(100ms, publisher, distant_name("near", false)), errc::no_such_group);
  // Only the other side can tell that this one has no group.
  EXPECT_EQ(outcome_within(15s, publisher, distant_name("unused")), errc::no_such_group);
}

TEST_F(PublishersCarryOn, ADeletedGroupFailsPromptlyWhileAPeerIsMissing) {
  start(10);
  ASSERT_FALSE(cluster->create(0, "news", {}));
  EXPECT_FALSE(outcome_within(1s, publisher, "news"));
  cluster->kill(5);
  cluster->run_for(6s);
  ASSERT_FALSE(cluster->remove(0, "news"));
  EXPECT_EQ(outcome_within(100ms, publisher, "news"), errc::no_such_group);
}

TEST_F(PublishersCarryOn, AnAbandonedNameFailsPromptly) {
  config.overlay.scribe.empty_group_expiry = 10s;
  start(6);
  VirtualSubscriber& leaver = join(home, "news");
  EXPECT_FALSE(outcome_within(1s, publisher, "news"));
  leaver.leave();
  cluster->kill(5);
  cluster->run_for(100s);
  EXPECT_EQ(outcome_within(100ms, publisher, "news"), errc::no_such_group);
}

TEST_F(PublishersCarryOn, TheWaitEndsWithAnExplicitTimeoutOrTheRetentionTime) {
  start(10);
  const std::string name = used_name();
  cluster->cut({publisher}, 80s);
  cluster->run_for(8s);
  EXPECT_EQ(outcome_within(2100ms, publisher, name, {.ack = Ack::members, .within = 2s}),
            errc::timed_out);
  EXPECT_TRUE(outcome_within(46s, publisher, name));
  EXPECT_EQ(outcome_within(100ms, publisher, name), errc::no_such_group);
  cluster->run_for(30s);
}

TEST_F(PublishersCarryOn, RoutesAndPatternsOutlastMostOfTheRetentionTime) {
  for (const NodeIndex peers : {6U, 30U}) {
    start(peers);
    const std::array subscribers{&join(home, "a.x", {.native = false}),
                                 &join(home, "a.*", {.native = false})};
    publish_for(9s, publisher, "a.x");
    cluster->cut({home}, 40s);
    publish_for(50s, publisher, "a.x");
    for (const VirtualSubscriber* one : subscribers) {
      expect_all_in_order(*one);
      EXPECT_TRUE(one->record().losses.empty());
    }
  }
}

TEST_F(PublishersCarryOn, ASilentQueueGroupGetsItsJobsWithoutDelayingThePublisher) {
  for (const char* key : {"", "key"}) {
    start(4);
    const VirtualSubscriber& worker = join(home, "jobs", {.queue_group = "q"});
    join(3, "jobs", {.native = false});
    publish_for(2s, publisher, "jobs", 1, {.key = key});
    cluster->cut({home}, 20s);
    publish_for(15s, publisher, "jobs", 1, {.key = key});
    EXPECT_TRUE(all_acknowledged());
    publish_for(20s, publisher, "jobs", 1, {.key = key});
    expect_all_in_order(worker);
    EXPECT_TRUE(worker.record().losses.empty());
  }
}

TEST_F(PublishersCarryOn, AnOfflineTransientNodeConfirmsNothing) {
  start(3);
  const NodeIndex laptop = add({.transient = true});
  const VirtualSubscriber& remote = join(home, "news");
  join(laptop, "news");
  cluster->cut({laptop}, 20s);
  EXPECT_TRUE(cluster->create(laptop, "early", {}));
  cluster->run_for(3s);
  EXPECT_EQ(cluster->create(laptop, "late", {}), errc::unreachable);
  publish_for(3s, laptop, "news");
  EXPECT_TRUE(std::ranges::none_of(sent(), &SentRecord::completions));
  run_until([&] { return all_acknowledged(); });
  cluster->run_for(1s);
  expect_all_in_order(remote);
}

TEST_F(PublishersCarryOn, ThePublishesOfATransientNodeFailIfItStopsOffline) {
  start(3);
  add_root(PeerCluster::id_of("news"));
  const NodeIndex laptop = add({.transient = true});
  join(laptop, "news");
  cluster->cut({laptop}, 1h);
  publish_for(10s, laptop, "news");
  cluster->stop(laptop);
  cluster->run_for(10s);
  for (const SentRecord& one : sent()) EXPECT_EQ(one.error, errc::shutting_down);
}

TEST_F(PublishersCarryOn, WhatATransientNodeConfirmedJustAfterACutIsReportedIfItStopsOffline) {
  for (const bool is_root : {false, true}) {
    start(3);
    PeerSetup setup{.transient = true};
    if (is_root) setup.id = PeerCluster::id_of("news");
    const NodeIndex laptop = add(setup);
    const VirtualSubscriber& remote = join(home, "news");
    publish_for(3s, laptop, "news");
    cluster->cut({laptop}, 1h);
    publish_for(3s, laptop, "news");
    cluster->stop(laptop);
    cluster->run_for(50s);
    const auto confirmed = std::ranges::count_if(sent(), &SentRecord::acknowledged);
    EXPECT_TRUE(std::ssize(numbers(remote)) >= confirmed || !remote.record().losses.empty());
  }
}

TEST_F(PublishersCarryOn, ATransientNodeThatFoundedItsRingWorksAlone) {
  cluster.emplace(config);
  add({.transient = true});
  cluster->kill(add({}));
  cluster->run_for(8s);
  EXPECT_FALSE(cluster->create(0, "news", {}));
  EXPECT_FALSE(outcome_within(100ms, 0, "news"));
}

}  // namespace
}  // namespace canopy::sim
