#include "overlay/scribe/tree/join_waiters.hpp"

#include <vector>

#include <gtest/gtest.h>

#include "overlay/scribe/tree/lone_node.hpp"

namespace canopy::scribe::test {
namespace {

using JoinWaitersTest = LoneNodeTest;

TEST_F(JoinWaitersTest, AllCallersGetTheResultOnceAndLater) {
  JoinWaiters waiters;
  std::vector<boost::system::error_code> results;
  const auto done = [&](boost::system::error_code error) { results.push_back(error); };
  waiters.add(id, done);
  waiters.add(id, done);
  waiters.start_timeout(core, id);

  waiters.complete(core, id, errc::denied);
  waiters.complete(core, id, {});
  EXPECT_FALSE(waiters.contains(id));
  EXPECT_EQ(waiters.next_deadline(), never);
  EXPECT_TRUE(results.empty());
  core.upcalls.run(box);
  ASSERT_EQ(results.size(), 2U);
  EXPECT_EQ(results[0], errc::denied);
  EXPECT_EQ(results[1], errc::denied);
}

TEST_F(JoinWaitersTest, OnlyAnExtensionMovesTheTimeoutOfTheFirstCaller) {
  JoinWaiters waiters;
  waiters.add(id, [](boost::system::error_code) {});
  waiters.start_timeout(core, id);
  const MonoTime first = waiters.next_deadline();
  waiters.extend_timeout(core, id);
  EXPECT_EQ(waiters.next_deadline(), first) << "an extension never shortens it";

  net.run_for(config.join_timeout - 1s);
  waiters.start_timeout(core, id);
  EXPECT_EQ(waiters.next_deadline(), first);
  waiters.extend_timeout(core, id);
  EXPECT_TRUE(waiters.take_timed_out(first).empty());
  EXPECT_EQ(waiters.take_timed_out(waiters.next_deadline()), std::vector{id});
  EXPECT_TRUE(waiters.contains(id));
}

}  // namespace
}  // namespace canopy::scribe::test
