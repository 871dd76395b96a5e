#include "overlay/wire/batch.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "overlay/wire/split.hpp"
#include "support/batches.hpp"

namespace canopy::wire {
namespace {

TEST(Batch, EverySliceEqualsTheBatchOfItsMessages) {
  Random random(1);
  for (int round = 0; round < 500; ++round) {
    const auto count = static_cast<std::uint32_t>(1 + random.below(20));
    const auto first = static_cast<std::uint32_t>(random.below(count));
    const auto length = static_cast<std::uint32_t>(1 + random.below(count - first));
    EXPECT_EQ(slice_batch(numbered_batch(0, count).body, count, first, length),
              numbered_batch(first, length).body);
  }
  EXPECT_EQ(numbered_batch(7, 1).body, *encode_content({}, "7"));
}

TEST(Batch, AnAcceptedMutationIsReadWithinItsBounds) {
  Random random(2);
  int refused = 0;
  for (int round = 0; round < 2000; ++round) {
    std::string body(numbered_batch(0, 5).body.view());
    body[random.below(body.size())] = static_cast<char>(random.next());
    if (!is_batch(body, 5)) {
      ++refused;
      continue;
    }
    std::size_t size = 0;
    for (BatchReader reader(body, 5); !reader.done();)
      size += batch_prefix_size + reader.next().size();
    EXPECT_EQ(size, body.size());
  }
  EXPECT_GT(refused, 1000);
  for (const std::uint32_t count : {0, 4, 6})
    EXPECT_FALSE(is_batch(numbered_batch(0, 5).body.view(), count));
}

TEST(Batch, SplitsIntoAChainOfSingleMessagesWithOneAcknowledgement) {
  const Publish batch{.id = {{}, 1, 12},
                      .ack = AckMode::root,
                      .after = 4,
                      .body = numbered_batch(0, 3).body,
                      .count = 3};
  const std::vector<Publish> parts = split(batch);
  ASSERT_EQ(parts.size(), 3U);
  for (std::uint32_t i = 0; i < 3; ++i) {
    const Publish& single = parts[i];
    EXPECT_EQ(single.id.sequence, 10 + i);
    EXPECT_EQ(single.after, i == 0 ? 4 : 9 + i);
    EXPECT_EQ(single.body, numbered_batch(i, 1).body);
    EXPECT_EQ(single.ack, i == 2 ? AckMode::root : AckMode::none);
  }
}

}  // namespace
}  // namespace canopy::wire
