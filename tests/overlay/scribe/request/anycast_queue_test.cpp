#include "overlay/scribe/request/anycast_queue.hpp"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "overlay/scribe/cast.hpp"

namespace canopy::scribe {
namespace {

// Each message is its own sequence number as text.
AnycastRun numbered_run(std::uint64_t first, std::uint32_t count, MonoTime deadline = never) {
  wire::BatchWriter writer;
  while (writer.count() < count) writer.append_encoded(std::to_string(first + writer.count()));
  AnycastRun run;
  run.first = first;
  run.count = count;
  run.body = writer.finish().body;
  run.charged = run.body.size();
  run.deadline = deadline;
  return run;
}

TEST(AnycastQueue, ARunThatComesBackGetsItsOldPlace) {
  AnycastQueue queue;
  queue.insert(numbered_run(1, 3));
  queue.insert(numbered_run(4, 1));
  AnycastRun front = queue.take_front(1);
  EXPECT_EQ(front.body.view(), "1");
  EXPECT_EQ(queue.oldest().first, 2U);
  EXPECT_EQ(queue.message_count(), 3U);

  queue.insert(std::move(front));
  EXPECT_EQ(queue.take_front().first, 1U);
  EXPECT_EQ(queue.take_front().count, 2U);
  EXPECT_FALSE(queue.remove(2));
  EXPECT_TRUE(queue.remove(4));
  EXPECT_TRUE(queue.empty());
  EXPECT_EQ(queue.message_count(), 0U);
}

TEST(AnycastQueue, ASplitKeepsTheChargeAndLeavesRefusalsWithTheFirstMessage) {
  AnycastRun rest = numbered_run(1, 2);
  rest.declined_by.push_back(ann);
  const std::size_t charged = rest.charged;
  const AnycastRun front = rest.split_front(1);
  EXPECT_EQ(rest.body.view(), "2");
  EXPECT_EQ(front.charged + rest.charged, charged);
  EXPECT_EQ(front.declined_by.size(), 1U);
  EXPECT_TRUE(rest.declined_by.empty());
}

TEST(AnycastQueue, RunsExpireWhereverTheyAre) {
  const MonoTime later = start + Duration(1);
  AnycastQueue queue;
  queue.insert(numbered_run(1, 1, later));
  queue.insert(numbered_run(2, 3, start));
  std::vector<std::uint64_t> expired;
  const auto note = [&](const AnycastRun& run) { expired.push_back(run.first); };
  EXPECT_EQ(queue.expire(start, note), later);
  EXPECT_EQ(expired, std::vector<std::uint64_t>{2});
  EXPECT_EQ(queue.message_count(), 1U);
}

}  // namespace
}  // namespace canopy::scribe
