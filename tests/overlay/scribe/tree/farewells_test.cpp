#include "overlay/scribe/tree/farewells.hpp"

#include <memory>
#include <vector>

#include <gtest/gtest.h>

#include "overlay/scribe/tree/lone_node.hpp"

namespace canopy::scribe::test {
namespace {

class FarewellsTest : public LoneNodeTest {
 protected:
  FarewellsTest() { group.owe_leave_to(former); }

  const PeerRef former{101};
  const PeerRef successor{102};
  Farewells farewells;
};

TEST_F(FarewellsTest, NothingIsPlannedUnlessALeaveIsOwed) {
  group.take_untold_parent();
  EXPECT_TRUE(farewells.plan(core, group, id));
  EXPECT_FALSE(farewells.is_planned(id));
}

TEST_F(FarewellsTest, WithoutTimersTheLeaveCannotWait) {
  config.maintenance = false;
  EXPECT_FALSE(farewells.plan(core, group, id));
}

TEST_F(FarewellsTest, ADuplicateMakesTheFarewellDueAtOnce) {
  ASSERT_TRUE(farewells.plan(core, group, id));
  farewells.on_multicast(core, group, id, successor, true);
  EXPECT_TRUE(farewells.take_due(net.now()).empty());
  farewells.on_multicast(core, group, id, successor, false);
  EXPECT_EQ(farewells.take_due(net.now()), std::vector{id});
}

TEST_F(FarewellsTest, AFormerParentThatKeepsSendingIsKeptForALimitedTime) {
  ASSERT_TRUE(farewells.plan(core, group, id));
  const MonoTime planned = farewells.next_deadline();
  net.run_for(config.heartbeat_interval);
  farewells.on_multicast(core, group, id, former, true);
  EXPECT_GT(farewells.next_deadline(), planned);
  EXPECT_EQ(farewells.next_deadline(), group.former_welcome_until());
}

TEST_F(FarewellsTest, AFormerParentIsKeptUntilTheStreamsHaveMet) {
  const auto numbered = [this](std::uint64_t count) { return loss_number(id, 1, 1, count); };
  group.losses = std::make_unique<LossMeter>();
  group.attached_number = numbered(2);
  group.losses->note(numbered(1), net.now());
  group.losses->note(numbered(3), net.now());
  EXPECT_TRUE(farewells.postpone_if_behind(core, group, id));
  EXPECT_TRUE(farewells.is_planned(id));
  group.losses->note(numbered(2), net.now());
  EXPECT_FALSE(farewells.postpone_if_behind(core, group, id));
}

}  // namespace
}  // namespace canopy::scribe::test
