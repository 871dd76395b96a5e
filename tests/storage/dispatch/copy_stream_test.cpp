#include "storage/dispatch/copy_stream.hpp"

#include <numeric>

#include <gtest/gtest.h>

#include "storage/dispatch/migrator.hpp"
#include "storage/dispatch/virtual_time.hpp"

namespace canopy::routing {
namespace {

using namespace std::chrono_literals;

// Source and target, each 100 ms away. A step's count of messages serves as its number.
class CopyStreamTest : public testing::Test, public gateway::Service {
 protected:
  std::vector<Outcome> copy() {
    const PartitionId partition{"default", 0};
    local.attach(partition, *this, [] { return true; });
    return CopyStream(loop, dispatcher, {{"r", "a", "q"}, partition, partition, 1}, [](auto) {})
        .run();
  }

  std::vector<std::uint64_t> all_read() const {
    std::vector<std::uint64_t> numbers(read);
    std::iota(numbers.begin(), numbers.end(), 1);
    return numbers;
  }

  static constexpr std::uint64_t steps = 120;
  std::uint64_t read = 0;
  std::vector<std::uint64_t> applied;
  std::map<std::uint64_t, queue::Error> failures;  // of the target, by step
  VirtualTime time;
  VirtualLoop loop{time};
  LocalPartitions local{loop};
  Forwarder forwarder{loop, local, 1, "", {}};
  Dispatcher dispatcher{loop, local, forwarder, 20s};

 private:
  Outcome execute(const op::Any& operation) {
    const auto* step = get_if<op::Copy>(&operation);
    if (step == nullptr) {
      ++read;
      return op::reply(op::Copy{1, {}, read, read >= steps, {}});
    }
    if (const auto failure = failures.extract(step->messages)) return failure.mapped();
    applied.push_back(step->messages);
    return queue::Done{};
  }
  void call(queue::Caller, queue::Action action, std::shared_ptr<gateway::Call> call) override {
    const Outcome outcome = execute(op::decode(get<queue::ExtensionCall>(action).body).value());
    time.after(100ms, [call, outcome] { call->done(outcome); });
  }
  void cancelled(const std::shared_ptr<gateway::Call>&) override {}
  void give_back(QueueName, std::vector<std::string>) override {}
};

TEST_F(CopyStreamTest, StepsOverlapAndArriveInOrder) {
  const MonoTime start = time.now();
  EXPECT_TRUE(copy().empty());
  EXPECT_GE(read, steps);
  EXPECT_EQ(applied, all_read());
  EXPECT_LT(time.now() - start, 4s);  // one at a time, they take 24 s
}

TEST_F(CopyStreamTest, ReturnsTheStepsThatATargetRefusesForNow) {
  for (std::uint64_t step = 30; step <= steps; ++step)
    failures.emplace(step, queue::not_executed_because("busy"));
  const std::vector<Outcome> rest = copy();
  EXPECT_EQ(applied.size(), 29U);
  for (const Outcome& step : rest) applied.push_back(op::result<op::Copy>(step).value().messages);
  EXPECT_EQ(applied, all_read());
}

TEST_F(CopyStreamTest, FailsIfAStepHasOvertakenARefusedOne) {
  failures.emplace(30, queue::not_executed_because("busy"));
  EXPECT_THROW(copy(), CommandFailed);
}

TEST_F(CopyStreamTest, FailsIfTheOutcomeOfAStepIsUnknown) {
  failures.emplace(1, queue::unavailable_because("no answer"));
  EXPECT_THROW(copy(), CommandFailed);
}

}  // namespace
}  // namespace canopy::routing
