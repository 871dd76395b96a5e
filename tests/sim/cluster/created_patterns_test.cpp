// A pattern gets the messages of created groups from their publishers, as far as it has the right.
#include "sim/cluster/cluster_fixture.hpp"
#include "sim/cluster/group_model.hpp"

namespace canopy::sim {
namespace {

using Numbers = std::vector<std::size_t>;

class CreatedPatterns : public ClusterFixture {
 protected:
  static constexpr NodeIndex home = 4;  // The subscriber's peer.

  std::vector<std::string> create_groups(std::size_t count, const GroupRecord& group) {
    std::vector<std::string> names;
    while (names.size() < count) {
      names.push_back("a." + std::to_string(names.size()));
      EXPECT_FALSE(cluster->create(0, names.back(), group));
    }
    return names;
  }

  void send_to_each(NodeIndex node, const std::vector<std::string>& names) {
    for (const std::string& name : names) cluster->send(node, {name});
  }

  void restart_home(VirtualSubscriber& subscriber, const std::function<void()>& meanwhile) {
    cluster->stop(home);
    run_until([&] { return cluster->simulation().stopped(home); });
    meanwhile();
    cluster->run_for(2s);
    cluster->restart(home);
    run_until([&] { return cluster->serves(home) && subscriber.can_resume(); });
    subscriber.resume(home);
    cluster->run_for(10s);
  }

  void expect_everything(const VirtualSubscriber& subscriber) {
    EXPECT_TRUE(all_acknowledged());
    EXPECT_EQ(numbers(subscriber).size(), sent().size());
    EXPECT_EQ(subscriber.record().losses.size(), 0U);
  }

  void resume_over_thousands_of(const GroupRecord& group) {
    start(5);
    const std::vector<std::string> names = create_groups(2200, group);
    VirtualSubscriber& subscriber = join(home, "a.>", {.resumes = true});
    send_to_each(1, names);
    cluster->run_for(3s);
    restart_home(subscriber, [&] { send_to_each(1, names); });
    expect_everything(subscriber);
  }
};

TEST_F(CreatedPatterns, DoNotDelayAGroupThatWaitsForNobody) {
  start(5);
  const std::string name = create_groups(1, {.waits_for_nobody = true}).front();
  const VirtualSubscriber& member = join(2, name);
  VirtualSubscriber& stuck =
      join(home, "a.>", {.queue_messages_max = 10, .flow = FlowPolicy::automatic});
  stuck.stall(30s);
  for (int step = 0; step < 1000; ++step, cluster->run_for(10ms))
    cluster->send(1, {name}, {.bytes = 20'000});
  cluster->run_for(1s);
  EXPECT_TRUE(all_acknowledged());
  EXPECT_EQ(numbers(member).size(), sent().size());
  for (const SentRecord& message : sent()) ASSERT_LT(message.completed_at, message.sent_at + 100ms);
  cluster->run_for(30s);
  EXPECT_FALSE(stuck.record().losses.empty());
}

TEST_F(CreatedPatterns, ResumeOverThousandsOfGroups) { resume_over_thousands_of({}); }

TEST_F(CreatedPatterns, ResumeOverThousandsOfRestrictedGroups) {
  resume_over_thousands_of({.admitted = {home}});
}

TEST_F(CreatedPatterns, HaveOneStreamForEachPublishingPeerInTheirCursor) {
  for (const GroupRecord& group :
       {GroupRecord{}, GroupRecord{GroupMode::ordered, {home}}, GroupRecord{GroupMode::durable}}) {
    SCOPED_TRACE(static_cast<int>(group.mode));
    start(5);
    const std::vector<std::string> names = create_groups(50, group);
    VirtualSubscriber& subscriber = join(home, "a.>", {.resumes = true});
    const auto publish = [&] {
      for (const NodeIndex node : {1U, 2U, 3U}) send_to_each(node, names);
    };
    publish();
    cluster->run_for(3s);
    restart_home(subscriber, publish);
    expect_everything(subscriber);
    subscriber.leave();
    EXPECT_LT(subscriber.cursor().size(), 128U);
    TearDown();
  }
}

// The tree is shared, and both kinds of entry on the other peer have no right.
TEST_F(CreatedPatterns, GetOnlyTheGroupsThatAdmitTheirPeer) {
  start(5);
  ASSERT_FALSE(cluster->create(0, "a.secret", {.admitted = {home}}));
  const std::array admitted{&join(home, "a.*"), &join(home, "a.*", {.native = false})};
  const std::array others{&join(3, "a.*"), &join(3, "a.*", {.native = false}), &join(3, "a.>")};
  cluster->send(1, {"a.secret", "a.open", "a.secret"});
  cluster->run_for(1s);
  cluster->send(1, {"a.secret"}, {.kind = SendKind::request_to_all});
  cluster->run_for(5s);
  for (const VirtualSubscriber* one : admitted) EXPECT_EQ(numbers(*one).size(), 4U);
  for (const VirtualSubscriber* one : others) {
    EXPECT_EQ(numbers(*one), Numbers{1});
    EXPECT_EQ(one->record().losses.size(), 0U);
  }
}

TEST_F(CreatedPatterns, CountAsMembersOnlyIfTheyHaveTheRight) {
  start(5);
  ASSERT_FALSE(cluster->create(0, "a.secret", {.admitted = {home}}));
  for (const NodeIndex node : {NodeIndex{2}, NodeIndex{3}, home}) join(node, "a.*");
  cluster->send(1, {"a.secret"}, {.ack = Ack::members});
  cluster->run_for(2s);
  EXPECT_EQ(sent().back().members, 1U);
}

TEST_F(CreatedPatterns, MatchOnlyCreatedGroupsIfCreatorsAreLimited) {
  start(5);
  const Id creator = cluster->simulation().id(0);
  config.overlay.scribe.creators =
      std::make_shared<const wire::Grant>(wire::Grant{false, {creator}});
  start(5);
  ASSERT_FALSE(cluster->create(0, "a.created", {}));
  const std::array readers{&join(2, "a.*"), &join(3, "a.>", {.native = false})};
  cluster->send(1, {"a.other", "a.created"});
  cluster->run_for(1s);
  for (const char* name : {"a.other", "a.created"})
    cluster->send(1, {name}, {.kind = SendKind::request_to_all});
  cluster->run_for(5s);
  EXPECT_EQ(sent().front().error, errc::no_such_group);
  for (const VirtualSubscriber* one : readers) {
    EXPECT_EQ(numbers(*one), (Numbers{1, 3}));
    EXPECT_EQ(one->record().losses.size(), 0U);
  }
  start(1);  // The checker does not know of the limit.
}

TEST_F(CreatedPatterns, WithoutTheRightDoNotSlowAGroupDown) {
  start(5);
  ASSERT_FALSE(cluster->create(0, "a.secret", {.admitted = {home}}));
  const VirtualSubscriber& member = join(home, "a.secret");
  join(3, "a.*", {.queue_messages_max = 4, .flow = FlowPolicy::wait}).stall(60s);
  cluster->send(2, std::vector<std::string>(20, "a.open"));
  publish_for(10s, 1, "a.secret", 2, {.bytes = 30'000});
  EXPECT_EQ(numbers(member).size(), sent().size() - 20);
  cluster->run_for(60s);
}

// The other subscriber keeps the tree alive, but publishers send it nothing of this group.
TEST_F(CreatedPatterns, ReportWhatWasWithheldFromTheTreeWhileTheyWereAway) {
  start(5);
  ASSERT_FALSE(cluster->create(0, "a.secret", {.admitted = {home}}));
  const VirtualSubscriber& other = join(3, "a.*");
  VirtualSubscriber& subscriber = join(home, "a.*", {.resumes = true});
  cluster->run_for(2s);
  subscriber.leave_unannounced();
  cluster->run_for(1s);
  cluster->send(1, {"a.secret"});
  cluster->run_for(1s);
  subscriber.resume(home);
  cluster->run_for(3s);
  EXPECT_EQ(subscriber.record().losses.size(), 1U);
  EXPECT_EQ(other.record().losses.size(), 0U);
}

// The model's groups admit one token to publish and to join.
class TokenPatterns : public CreatedPatterns {
 protected:
  static constexpr const char* first = "the-first-group-token";
  static constexpr const char* second = "the-second-group-token";

  void SetUp() override {
    start(5);
    model.emplace(*cluster, 1);
    admit(first);
  }
  void TearDown() override {}  // The checker does not know tokens.

  void admit(const std::string& token) {
    model->define(0, 0, GroupVersion{.token = token});
    model->await_calls();
  }
  void send(const std::string& token) {
    cluster->send(1, {"g0"}, {.token = token});
    cluster->run_for(1s);
  }

  std::optional<GroupModel> model;
};

TEST_F(TokenPatterns, OnOnePeerEachHaveTheirOwnRights) {
  for (const bool native : {true, false}) {
    admit(first);
    const std::size_t start = sent().size();
    const auto& with_first = join(home, "*", {.native = native, .token = first});
    const auto& with_second = join(home, "*", {.native = native, .token = second});
    const auto& without = join(home, "*", {.native = native});
    send(first);
    send(second);  // The root refuses it.
    admit(second);
    send(second);
    admit("");
    send("");
    EXPECT_EQ(numbers(with_first), (Numbers{start, start + 3}));
    EXPECT_EQ(numbers(with_second), (Numbers{start + 2, start + 3}));
    EXPECT_EQ(numbers(without), Numbers{start + 3});
    for (const auto* one : {&with_first, &with_second, &without})
      EXPECT_EQ(one->record().losses.size(), 0U);
  }
}

TEST_F(TokenPatterns, GetNoRequestFromAClientThatMayNotPublish) {
  const auto& subscriber = join(home, "*", {.token = first});
  cluster->send(1, {"g0"}, {.kind = SendKind::request_to_all});
  cluster->run_for(3s);
  EXPECT_EQ(numbers(subscriber), Numbers{});
  EXPECT_EQ(subscriber.record().losses.size(), 0U);
}

TEST_F(TokenPatterns, GetNoReplayOfMessagesFromBeforeARevocationOrDeletion) {
  for (const bool deletes : {false, true}) {
    admit(first);
    VirtualSubscriber& subscriber = join(home, "*", {.resumes = true, .token = first});
    subscriber.leave();
    send(first);
    deletes ? model->remove(0, 0) : model->define(0, 0, GroupVersion{.token = second});
    model->await_calls();
    subscriber.resume(home);
    cluster->run_for(3s);
    EXPECT_EQ(numbers(subscriber), Numbers{});
    ASSERT_EQ(subscriber.record().losses.size(), 1U);
    EXPECT_EQ(subscriber.record().losses[0].count, 1U);
  }
}

// The publishers have forgotten the skipped messages by the time the subscriber resumes.
TEST_F(TokenPatterns, MoveTheirCursorOverMessagesThatTheySkip) {
  join(3, "*", {.token = first});
  VirtualSubscriber& subscriber = join(home, "*", {.resumes = true});
  cluster->send(1, {"open"});
  for (int step = 0; step < 70; ++step) send(first);
  subscriber.leave();
  send(first);
  cluster->send(1, {"open"});
  subscriber.resume(home);
  cluster->run_for(3s);
  EXPECT_EQ(numbers(subscriber), (Numbers{0, sent().size() - 1}));
  EXPECT_EQ(subscriber.record().losses.size(), 0U);
}

}  // namespace
}  // namespace canopy::sim
