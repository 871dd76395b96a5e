// Migrations and dead letters between two queue machines, in virtual time.
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/queue/format/partition_ops.hpp"
#include "storage/queue/loop.hpp"

namespace canopy::queue {
namespace {

class TwoPartitions : public testing::Test {
 protected:
  Outcome perform(Loop& loop, const op::Any& what) {
    return loop.try_ask(op::call(named(name), what), Caller::local_root(owner.account)).value();
  }
  bool holds(Loop& loop) { return perform(loop, op::Describe{}).has_value(); }

  // Calls `between` before each step, with whether the queue is frozen.
  bool migrate(
      Loop& from, Loop& to, const std::function<void(bool frozen)>& between = [](bool) {}) {
    ++session;
    bool frozen = false;
    const auto step = [&](Loop& loop, const op::Any& what) {
      between(frozen);
      return perform(loop, what);
    };
    bool going = step(from, op::BeginCopy{session}) && step(to, op::BeginArrival{session, {}});
    while (going) {
      const auto copy = op::result<op::Copy>(step(from, op::ReadCopy{session}));
      going = copy && step(to, *copy);
      if (going && copy->handover) {
        step(from, op::Commit{session, {{"other", 1}, copy->handover->generation}});
        break;
      }
      if (going && copy->caught_up) going = frozen = step(from, op::Freeze{session}).has_value();
    }
    const bool committed = op::result<bool>(step(from, op::Resolve{session})).value();
    EXPECT_TRUE(step(to, op::EndArrival{session, committed}));
    between(true);
    return committed;
  }

  Texts drain(Loop& loop) {
    Texts bodies;
    for (auto batch = loop.receive(name); !batch.empty(); batch = loop.receive(name)) {
      for (const Message& message : batch) {
        bodies.emplace_back(message.body.view().substr(0, message.body.view().find(' ')));
        loop.remove(name, message.receipt_handle);
      }
    }
    return bodies;
  }

  // Leaves one dead letter of the queue "jobs" in the exports of `a`.
  op::Import export_dead_letter() {
    b.create(name);
    perform(a, op::Learn{op::result<std::string>(perform(b, op::Describe{})).value()});
    a.create("jobs", {{"RedrivePolicy", R"({"maxReceiveCount":1,"deadLetterTargetArn":")" +
                                            arn_of(named(name)) + "\"}"}});
    a.send("jobs", "poison");
    a.receive("jobs", 1, 0);
    EXPECT_TRUE(a.receive("jobs").empty());
    return op::result<op::Import>(perform(a, op::ReadExports{})).value();
  }

  Loop a{'a'};
  Loop b{'b'};
  std::string name = "q";
  std::uint64_t session = 0;
};

TEST_F(TwoPartitions, ATargetThatWasReopenedTakesNoFurtherSteps) {
  ASSERT_TRUE(perform(b, op::BeginArrival{1, {}}));
  op::Copy step;
  step.session = 1;
  ASSERT_TRUE(perform(b, step));
  b.restart();
  EXPECT_EQ(perform(b, step).error().code, ErrorCode::service_unavailable);
}

TEST_F(TwoPartitions, MigrationKeepsFlightsDelaysAndHandles) {
  b.create("other");
  b.restart();
  a.create(name);
  a.send(name, "in-flight");
  const std::string handle = a.receive(name).at(0).receipt_handle;
  a.send(name, "delayed", {}, 10);
  a.send(name, "visible");
  ASSERT_TRUE(migrate(a, b));
  EXPECT_EQ(b.counts(name), (Texts{"1", "1", "1"}));
  b.ask<Done>(ChangeMessageVisibility{named(name), handle, 5});
  ASSERT_TRUE(migrate(b, a));
  a.restart();
  a.remove(name, handle);
  EXPECT_EQ(drain(a), Texts{"visible"});
  a.advance(10'000);
  EXPECT_EQ(drain(a), Texts{"delayed"});
}

TEST_F(TwoPartitions, MigrationKeepsMoreFlightsThanItsLastStepHolds) {
  Limits limits;
  limits.handover_flights_max = 30;
  for (const int count : {29, 31, 300}) {
    Loop from('a', limits);
    Loop to('b');
    from.create(name);
    Texts handles;
    for (int i = 0; i < count; ++i) {
      from.send(name, "m", std::to_string(i % 3));
      handles.push_back(from.receive(name).at(0).receipt_handle);
      if (i == 5) from.stop_and_restart();
    }
    ASSERT_TRUE(migrate(from, to));
    EXPECT_TRUE(to.receive(name).empty());
    to.stop_and_restart();
    EXPECT_EQ(to.counts(name), (Texts{"0", std::to_string(count), "0"}));
    for (const std::string& handle : handles) to.remove(name, handle);
    EXPECT_EQ(to.counts(name), (Texts{"0", "0", "0"}));
  }
}

TEST_F(TwoPartitions, TheSourceRedirectsCallsAndCreations) {
  a.create(name);
  ASSERT_TRUE(migrate(a, b));
  for (const Error& error :
       {a.fails(GetQueueUrl{named(name)}), a.fails(CreateQueue{named(name), {}, {}})})
    EXPECT_EQ(unpack<Home>(text(error.redirect)).value().partition, (PartitionId{"other", 1}));
}

TEST_F(TwoPartitions, ATargetWithASlowClockSkipsNoMessage) {
  a.advance(60'000);
  a.create(name);
  a.send(name, "old");
  drain(a);
  ASSERT_TRUE(migrate(a, b));
  b.send(name, "new");
  b.restart();
  EXPECT_EQ(drain(b), Texts{"new"});
}

TEST_F(TwoPartitions, AFrozenQueueThawsWhenItsDriverIsSilent) {
  a.create(name);
  const Token poll = a.begin(Loop::receiving(name, 1, {}, 20));
  perform(a, op::BeginCopy{1});
  perform(a, op::Freeze{1});
  EXPECT_TRUE(a.take(poll).value().error().not_executed);
  EXPECT_TRUE(op::result<op::Copy>(perform(a, op::ReadCopy{1})).value().handover);
  a.advance(3'000);
  a.send(name, "after");
  EXPECT_FALSE(perform(a, op::Commit{1, {}}));
  EXPECT_EQ(drain(a), Texts{"after"});
}

// Each crash discards the store, so the whole log is replayed.
TEST_F(TwoPartitions, ACommitThatTheLogRefusesLeavesTheQueueUsable) {
  a.create(name);
  a.send(name, "before");
  ASSERT_TRUE(perform(a, op::BeginCopy{++session}));
  const auto read = [&] { return op::result<op::Copy>(perform(a, op::ReadCopy{session})).value(); };
  op::Copy copy = read();
  while (!copy.caught_up) copy = read();
  ASSERT_TRUE(perform(a, op::Freeze{session}));
  while (!copy.handover) copy = read();
  a.begin(op::call(named(name), op::Commit{session, {{"other", 1}, copy.handover->generation}}),
          Caller::local_root(owner.account));
  ASSERT_EQ(a.pending.size(), 1U);
  a.fail_pending();
  a.send(name, "after");
  ASSERT_TRUE(migrate(a, b));
  EXPECT_EQ(drain(b), (Texts{"before", "after"}));
}

TEST_F(TwoPartitions, ACrashOfEitherSideAtAnyStepLeavesOneHome) {
  const TestStore nothing;
  name = "q.fifo";
  int commits = 0;
  for (int crash = 0; crash < 22; ++crash) {
    Loop from('a');
    Loop to('b');
    from.create(name);
    for (const char* body : {"1", "2", "3"}) from.send(name, body, "g");
    const std::string handle = from.receive(name, 1).at(0).receipt_handle;
    int steps = 0;
    const bool committed = migrate(from, to, [&](bool) {
      if (steps++ == crash / 2) (crash % 2 == 0 ? from : to).restart(&nothing);
    });
    ASSERT_GT(steps, crash / 2);
    ASSERT_EQ(holds(to), committed) << crash;
    ASSERT_NE(holds(from), committed) << crash;
    Loop& home = committed ? to : from;
    EXPECT_TRUE(home.receive(name).empty());
    home.remove(name, handle);
    EXPECT_EQ(drain(home), (Texts{"2", "3"})) << crash;
    for (const auto& [key, value] : (committed ? from : to).store->entries) EXPECT_NE(key[0], 'f');
    commits += committed ? 1 : 0;
  }
  // Seven crashes of the source come between its first step and its commit, and five of the target
  // between its first step and its last copy.
  EXPECT_EQ(commits, 22 - 7 - 5);
}

TEST_F(TwoPartitions, RandomTrafficDuringACopyIsNeitherLostNorReordered) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    Random random(seed);
    Loop from('a');
    Loop to('b');
    to.create("other");
    name = seed % 2 == 0 ? "q" : "q.fifo";
    from.create(name);
    std::deque<std::string> expected;
    const auto send = [&] {
      from.send(name,
                expected.emplace_back(std::to_string(random.next())) + std::string(40'000, ' '),
                "g");
    };
    for (int i = 0; i < 80; ++i) send();
    ASSERT_TRUE(migrate(from, to, [&](bool frozen) {
      if (frozen) return;
      for (auto left = random.below(5); left > 0; --left) send();
      for (const Message& message : from.receive(name, 1 + static_cast<int>(random.below(5)))) {
        from.remove(name, message.receipt_handle);
        expected.pop_front();
      }
      if (random.below(25) == 0 && *from.try_ask(PurgeQueue{named(name)})) expected.clear();
    }));
    EXPECT_EQ(to.counts(name)[0], std::to_string(expected.size()));
    EXPECT_EQ(drain(to), Texts(expected.begin(), expected.end())) << seed;
  }
}

TEST_F(TwoPartitions, ADeadLetterArrivesOnceHoweverOftenItIsCarried) {
  const op::Import window = export_dead_letter();
  perform(b, window);
  a.restart();
  b.restart();
  EXPECT_EQ(op::result<op::Work>(perform(a, op::Poll{})).value().export_targets,
            std::vector{named(name)});
  perform(b, op::result<op::Import>(perform(a, op::ReadExports{})).value());
  EXPECT_EQ(drain(b), Texts{"poison"});
  perform(a, op::AcknowledgeExports{{window.messages.at(0).sequence}});
  EXPECT_FALSE(op::result<op::NamePage>(perform(a, op::ListNames{})).value().has_exports);
}

TEST_F(TwoPartitions, ADeadLetterWithoutATargetReturns) {
  const op::Import window = export_dead_letter();
  perform(a, op::AcknowledgeExports{{window.messages.at(0).sequence}, true});
  name = "jobs";
  perform(a, op::result<op::Import>(perform(a, op::ReadExports{})).value());
  for (int i = 0; i < 3; ++i) EXPECT_EQ(a.bodies(name, 1, 0), Texts{"poison"});
}

TEST_F(TwoPartitions, ADeadLetterWithoutTargetAndSourceIsCounted) {
  perform(a, op::AcknowledgeExports{{export_dead_letter().messages.at(0).sequence}, true});
  EXPECT_TRUE(a.machine->take_discards().empty());
  name = "jobs";
  const auto window = op::result<op::Import>(perform(a, op::ReadExports{})).value();
  perform(a, op::AcknowledgeExports{{window.messages.at(0).sequence}, true});
  EXPECT_EQ(a.machine->take_discards()[named(name)].moves_dropped, 1U);
}

TEST_F(TwoPartitions, ClientsCannotPerformOperations) {
  EXPECT_EQ(a.fails(op::call(named(name), op::Seal{true})).code, ErrorCode::unsupported_operation);
}

TEST_F(TwoPartitions, LoadingAQueueWithADelayedMessageSkipsItsBacklog) {
  a.create(name);
  for (int i = 0; i < 2'000; ++i) a.send(name, "x");
  a.send(name, "later", {}, 60);
  a.store->steps = 0;
  a.restart();
  EXPECT_EQ(a.counts(name), (Texts{"2000", "0", "1"}));
  EXPECT_LT(a.store->steps, 50U);
}

}  // namespace
}  // namespace canopy::queue
