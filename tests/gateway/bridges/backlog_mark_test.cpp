#include "gateway/bridges/backlog_mark.hpp"

#include <fstream>

#include <gtest/gtest.h>

#include "support/scratch_directory.hpp"

namespace canopy::detail {
namespace {

class BacklogMarkTest : public testing::Test {
 protected:
  // What a start would find if the process were killed now.
  bool is_set_after_a_crash() const {
    const ScratchDirectory copy;
    std::filesystem::copy(directory_.path(), copy.path());
    return BacklogMark(copy.path()).was_set();
  }

  std::string file() const { return directory_.path() + "/bridge-backlog"; }

  ScratchDirectory directory_;
  std::shared_ptr<BacklogMark> mark_ = std::make_shared<BacklogMark>(directory_.path());
};

TEST_F(BacklogMarkTest, IsSetWhileAnyHoldIsActive) {
  EXPECT_FALSE(mark_->was_set());
  auto first = std::make_unique<BacklogMark::Hold>(mark_);
  auto second = std::make_unique<BacklogMark::Hold>(mark_);
  EXPECT_FALSE(is_set_after_a_crash());
  first->activate();
  first->activate();
  second->activate();
  first.reset();
  EXPECT_TRUE(is_set_after_a_crash());
  second.reset();
  EXPECT_FALSE(is_set_after_a_crash());
}

TEST_F(BacklogMarkTest, ACleanStopLeavesNoFile) {
  mark_->finish();
  EXPECT_FALSE(std::filesystem::exists(file()));
}

TEST_F(BacklogMarkTest, ADroppedBacklogOutlastsAStopAndAnInterruptedStart) {
  mark_->keep_set();
  mark_->finish();
  EXPECT_TRUE(BacklogMark(directory_.path()).was_set());
  EXPECT_TRUE(BacklogMark(directory_.path()).was_set());
}

TEST_F(BacklogMarkTest, CountsAsSetAfterAPowerLossOrDamageOrWithoutADirectory) {
  for (const char* text : {"0 another-boot\n", "", "garbage"}) {
    std::ofstream(file()) << text;
    EXPECT_TRUE(is_set_after_a_crash()) << text;
  }
  EXPECT_TRUE(BacklogMark("").was_set());
}

}  // namespace
}  // namespace canopy::detail
