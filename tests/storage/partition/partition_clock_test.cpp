#include "storage/partition/partition_clock.hpp"

#include <optional>

#include <gtest/gtest.h>

namespace canopy::node {
namespace {

class PartitionClockTest : public ::testing::Test {
 protected:
  using Days = std::chrono::days;
  using Minutes = std::chrono::minutes;

  PartitionClockTest() { open(); }

  void pass(Minutes time) {
    machine_.mono += time;
    machine_.wall += time;
  }
  void close() {
    stored_ = clock_->record();
    clock_.reset();
  }
  void open() {
    clock_.emplace([this] { return machine_; }, stored_,
                   WallTime(std::chrono::milliseconds(stored_.time)));
  }
  void reboot() { machine_ = {"second", MonoTime(), machine_.wall}; }
  Minutes age() { return Minutes(clock_->age(sent_) / 60'000); }

  MachineTime machine_{"first", MonoTime(Days(1)), WallTime(Days(20'000))};
  const queue::Millis sent_ = machine_.wall.time_since_epoch().count();
  queue::ClockRecord stored_;
  std::optional<PartitionClock> clock_;
};

TEST_F(PartitionClockTest, RunsAtMostFivePercentFasterOrSlowerThanTheBootClock) {
  const WallTime start = machine_.wall;
  machine_.wall += Minutes(60);
  pass(Minutes(20));
  EXPECT_EQ(clock_->now(), start + Minutes(21));
  machine_.wall -= Minutes(61);
  pass(Minutes(20));
  EXPECT_EQ(clock_->now(), start + Minutes(21 + 19));
  pass(Minutes(60));
  EXPECT_EQ(clock_->now(), machine_.wall);
}

TEST_F(PartitionClockTest, CountsExactlyTheDowntimeWithinOneBoot) {
  close();
  pass(Minutes(7));
  machine_.wall += Days(10);
  open();
  EXPECT_EQ(age(), Minutes(7));
  EXPECT_EQ(clock_->lag(), Days(10));
  clock_->step_to(machine_.wall);
  EXPECT_EQ(clock_->now(), machine_.wall);
  EXPECT_EQ(age(), Minutes(7));
}

TEST_F(PartitionClockTest, TakesTheSystemTimeAfterARebootWithoutAgeingAnything) {
  pass(Minutes(3));
  close();
  reboot();
  machine_.wall += Days(10);
  open();
  EXPECT_EQ(clock_->now(), machine_.wall);
  pass(Minutes(2));
  close();
  open();
  EXPECT_EQ(age(), Minutes(5));
}

TEST_F(PartitionClockTest, DoesNotGoBackAfterARebootWithAClockThatIsBehind) {
  close();
  reboot();
  machine_.wall -= Days(10);
  open();
  EXPECT_EQ(clock_->lag(), -Days(10));
  clock_->step_to(machine_.wall);
  machine_.wall += Days(10);
  pass(Minutes(1));
  EXPECT_EQ(clock_->now(), machine_.wall);
  EXPECT_EQ(age(), Minutes(1));
}

TEST(ClockSteps, AreBoundedAndNeverOverstateAnAge) {
  queue::ClockSteps steps;
  for (queue::Millis start = 0; start < 100'000; start += 1'000)
    steps.add(start + 10, start + 1'000);
  EXPECT_EQ(steps.all.size(), 64U);
  EXPECT_EQ(steps.age(0, 100'000), 1'000);
  for (queue::Millis count = 1; count <= 100; ++count) {
    EXPECT_LE(steps.age(100'000 - count * 1'000, 100'000), count * 10);
    const queue::Millis limit = steps.time_of_age(count * 10, 100'000);
    EXPECT_EQ(steps.age(limit, 100'000), count * 10);
    EXPECT_LT(steps.age(limit + 1, 100'000), count * 10);
  }
}

}  // namespace
}  // namespace canopy::node
