#include "overlay/peer/subscriptions/job_count.hpp"

#include <gtest/gtest.h>

namespace canopy::detail {
namespace {

TEST(JobCount, AJobCountsUntilItIsFinished) {
  JobCount jobs;
  jobs.enqueue(2);
  EXPECT_EQ(jobs.room(3), 1U);
  jobs.dequeue(2);
  jobs.start(2);
  EXPECT_EQ(jobs.room(3), 1U);
  EXPECT_TRUE(jobs.finish(1));
  EXPECT_EQ(jobs.room(3), 2U);
}

TEST(JobCount, OnlyRunningJobsCanBeFinished) {
  JobCount jobs;
  jobs.enqueue(5);
  jobs.start(1);
  EXPECT_TRUE(jobs.finish(4));
  EXPECT_FALSE(jobs.finish(1));
  EXPECT_EQ(jobs.running(), 0U);
  EXPECT_EQ(jobs.room(3), 0U);
  EXPECT_EQ(jobs.room(0), UINT64_MAX);
}

}  // namespace
}  // namespace canopy::detail
