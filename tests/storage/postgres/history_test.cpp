#include "storage/postgres/history.hpp"

#include <gtest/gtest.h>

namespace canopy::postgres {
namespace {

constexpr std::uint64_t own = 71;
constexpr std::uint64_t other = 72;
constexpr Mark proven{.epoch = 5, .tenure = own, .beat = 100, .last = 40};
constexpr std::uint64_t files_beat = 90;

Recovery recovery(const Mark& row, const std::optional<Mark>& epoch_end = {}) {
  return choose_recovery(proven, files_beat, row, epoch_end, false);
}

TEST(History, AnOwnerResumesIfAtMostLeaseRenewalsAreMissing) {
  EXPECT_EQ(recovery(proven), Recovery::resume);
  EXPECT_EQ(recovery({5, own, 101, 43}), Recovery::resume);
  EXPECT_EQ(recovery({6, own, 101, 40}, proven), Recovery::resume);
  EXPECT_EQ(recovery({4, own, 90, 40}), Recovery::resume);
}

TEST(History, AnOwnerReopensAStoreWhoseFilesWentBack) {
  EXPECT_EQ(recovery({5, own, 89, 40}), Recovery::reopen);
}

TEST(History, AnOwnerNeverResumesOnAnotherServer) {
  EXPECT_EQ(choose_recovery(proven, files_beat, proven, {}, true), Recovery::reopen);
  EXPECT_EQ(choose_recovery(proven, files_beat, {5, own, 99, 39}, {}, true), Recovery::halt);
}

TEST(History, AShorterLogHaltsWhoeverOwnsTheRow) {
  for (const std::uint64_t tenure : {own, other, std::uint64_t{0}})
    for (const std::uint64_t epoch : {4U, 5U, 6U})
      EXPECT_EQ(recovery({epoch, tenure, 200, 39}), Recovery::halt);
}

TEST(History, ATakeoverIsNoLoss) {
  EXPECT_EQ(recovery({6, other, 120, 50}, Mark{5, own, 101, 41}), Recovery::give_up);
  EXPECT_EQ(recovery({6, other, 120, 50}), Recovery::give_up);
}

TEST(History, ALongerLogOfAnotherHistoryIsALoss) {
  EXPECT_EQ(recovery({4, other, 120, 50}), Recovery::halt);
  EXPECT_EQ(recovery({5, other, 120, 50}), Recovery::halt);
  EXPECT_EQ(recovery({6, other, 120, 50}, Mark{5, own, 95, 39}), Recovery::halt);
  EXPECT_EQ(recovery({6, other, 120, 50}, Mark{5, other, 110, 45}), Recovery::halt);
}

TEST(History, AnEmptyLogCannotBeLost) {
  EXPECT_FALSE(has_lost_records({1, own, 3, 0}, Mark(), {}));
}

TEST(History, AWitnessTrustsARowOnlyAfterItsOwnerHasCommittedAgain) {
  Witness witness;
  witness.observe({5, other, 100, 40});
  witness.observe({5, other, 100, 40});
  EXPECT_EQ(witness.proven().last, 0U);
  witness.observe({5, other, 101, 44});
  EXPECT_EQ(witness.proven().last, 40U);
  // The commit of record 44 was visible, but the promoted standby never had it.
  witness.observe({6, other, 103, 42});
  EXPECT_EQ(witness.proven().last, 40U);
}

TEST(History, AWitnessKeepsItsOwnLaterCommit) {
  Witness witness;
  witness.observe({5, own, 99, 38});
  witness.confirm(proven);
  witness.observe(proven);
  EXPECT_EQ(witness.proven().last, 40U);
}

}  // namespace
}  // namespace canopy::postgres
