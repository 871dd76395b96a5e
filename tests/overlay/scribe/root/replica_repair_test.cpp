// Missing copies are visible: roots count them, and a newcomer that lacks them has not caught up.
#include <gtest/gtest.h>

#include "overlay/scribe/mini_net.hpp"

namespace canopy::scribe::test {
namespace {

class MissingCopies : public testing::Test {
 protected:
  void SetUp() override {
    net.build(3);
    for (int n = 0; n < 20; ++n)
      ASSERT_FALSE(net.create(net.live().front()->ref, {"g" + std::to_string(n), "ann"}));
    net.lost = [](PeerRef, PeerRef, const wire::Message& message) {
      return holds_alternative<wire::RootStates>(message);
    };
    newcomer = &net.add("newcomer");
  }

  std::uint64_t total(std::uint64_t Counters::*gauge) {
    std::uint64_t sum = 0;
    for (Box* box : net.live()) sum += box->scribe().counters().*gauge;
    return sum;
  }

  MiniNet net{3};
  Box* newcomer = nullptr;
};

TEST_F(MissingCopies, AreCountedUntilTheyArrive) {
  net.run_for(3s);
  EXPECT_EQ(total(&Counters::groups_under_replicated), 20U);
  EXPECT_EQ(total(&Counters::repairs_overdue), 0U);
  net.run_for(20s);
  EXPECT_EQ(total(&Counters::repairs_overdue), 20U);
  net.lost = nullptr;
  net.run_for(4s);
  EXPECT_EQ(total(&Counters::groups_under_replicated), 0U);
  EXPECT_EQ(total(&Counters::repairs_overdue), 0U);
}

TEST_F(MissingCopies, KeepANewcomerFromCatchingUp) {
  net.run_for(40s);
  EXPECT_FALSE(newcomer->scribe().has_caught_up());
  net.lost = nullptr;
  net.run_for(3s);
  EXPECT_TRUE(newcomer->scribe().has_caught_up());
}

}  // namespace
}  // namespace canopy::scribe::test
