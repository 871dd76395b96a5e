#include "overlay/scribe/tree/join_sender.hpp"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "overlay/scribe/tree/lone_node.hpp"

namespace canopy::scribe::test {
namespace {

class JoinSenderTest : public LoneNodeTest {
 protected:
  JoinSenderTest() { group.begin_join(sender.next_nonce()); }

  GroupTable table{core};
  TreeAccess tree_access{core, table, {}};
  JoinSender sender;
};

TEST_F(JoinSenderTest, ThePauseDoublesUpToItsLimit) {
  for (const Duration pause : {1s, 2s, 4s, 8s, 8s}) {
    sender.send(core, tree_access, group, id, false);
    EXPECT_GE(sender.next_deadline(), net.now() + pause * 3 / 4);
    EXPECT_LE(sender.next_deadline(), net.now() + core.answer_time(pause) * 5 / 4);
  }
  EXPECT_EQ(core.counters.joins_sent, 5U);
  sender.stop(id);
  EXPECT_EQ(sender.next_deadline(), never);
}

TEST_F(JoinSenderTest, TheClosestNodeOnlySchedulesTheNextAttempt) {
  sender.send(core, tree_access, group, id, true);
  EXPECT_EQ(core.counters.joins_sent, 0U);
  EXPECT_EQ(sender.take_due(sender.next_deadline()), std::vector{id});
}

TEST_F(JoinSenderTest, AJoinWaitsWhileTheWindowIsFull) {
  const auto other = [](std::size_t number) { return Id::hash_of(std::to_string(number)); };
  for (std::size_t n = 0; n < JoinWindow::joins_max; ++n)
    sender.send(core, tree_access, group, other(n), false);
  sender.send(core, tree_access, group, id, false);
  EXPECT_EQ(core.counters.joins_sent, JoinWindow::joins_max);
  EXPECT_TRUE(sender.take_ready(net.now()).empty());
  sender.stop(other(0));
  EXPECT_EQ(sender.take_ready(net.now()), std::vector{id});
}

}  // namespace
}  // namespace canopy::scribe::test
