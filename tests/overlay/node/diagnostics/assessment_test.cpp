#include "overlay/node/diagnostics/assessment.hpp"

#include <gtest/gtest.h>

namespace canopy::node {
namespace {

class AssessmentTest : public ::testing::Test {
 protected:
  std::string problems() const {
    std::string text;
    for (const Finding& finding : assess(facts_)) {
      EXPECT_EQ(finding.remedy.empty(), finding.severity == Finding::Severity::ok);
      if (!finding.remedy.empty())
        text += finding.check + " " + to_string(finding.severity) + ": " + finding.message;
    }
    return text;
  }

  NodeFacts facts_{
      .active = true,
      .software = "2",
      .tls = {.loopback_only = true},
      .peers = {{.label = "b", .outcome = PeerFacts::Outcome::answered, .software = "2"}}};
};

TEST_F(AssessmentTest, GradesClockOffsets) {
  facts_.peers[0].clock_offset = std::chrono::seconds(2);
  EXPECT_EQ(problems(), "");
  facts_.peers[0].clock_offset = std::chrono::seconds(-3);
  EXPECT_EQ(problems(), "clock warning: the clock of b is 3 s behind");
  facts_.peers[0].clock_offset = std::chrono::minutes(6);
  EXPECT_EQ(problems(), "clock error: the clock of b is 360 s ahead");
}

TEST_F(AssessmentTest, NamesBothVersions) {
  facts_.peers[0].software = "3";
  EXPECT_EQ(problems(), "version warning: b runs 3, but this peer runs 2");
}

TEST_F(AssessmentTest, GradesFreeSpace) {
  facts_.files = {"/data", {100ULL << 30, 0, 1 << 30}};
  EXPECT_EQ(problems(), "");
  facts_.files.space.available = 900 << 20;
  EXPECT_EQ(problems(), "disk warning: 900 MiB free in /data");
  facts_.files.space.available = 200 << 20;
  EXPECT_EQ(problems(), "disk error: 200 MiB free in /data");
}

}  // namespace
}  // namespace canopy::node
