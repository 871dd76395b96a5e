#include "overlay/scribe/publish/resends.hpp"

#include <gtest/gtest.h>

#include "support/batches.hpp"

namespace canopy::scribe {
namespace {

class ResendsTest : public testing::Test {
 protected:
  static constexpr std::uint64_t epoch = 1;

  // Messages 1 to 6 are kept in batches of two, and have the positions 101 to 106.
  void SetUp() override {
    for (std::uint32_t last = 2; last <= 6; last += 2) {
      wire::Publish message{.group = group,
                            .id = {{}, 1, last},
                            .body = numbered_batch(last - 1, 2).body,
                            .count = 2};
      message.chain = history.add(group, last, 2, 0, message.body.view(), {});
      resends.note_acked(message, {epoch, 100 + last});
      sent.push_back(message);
    }
  }

  std::uint64_t resend_after(std::uint64_t sequence) {
    return resends.insert_kept(queue, resends.missing(group, {epoch, sequence}),
                               resends.make_blank(group, nullptr), {});
  }

  const Id group = Id::hash_of("orders");
  const Config config{};
  recovery::SendHistory history{config};
  Resends resends{history};
  std::vector<wire::Publish> sent;
  std::list<PendingPublish> queue;
};

TEST_F(ResendsTest, KnowsThePositionsOfKeptMessages) {
  EXPECT_EQ(resends.position_of(group, {.index = 4, .count = 2}).sequence, 104U);
  EXPECT_EQ(resends.kept_beyond(group, {epoch, 103}), 3U);
  EXPECT_EQ(resends.kept_beyond(group, {epoch, 106}), 0U);
  EXPECT_EQ(resends.kept_beyond(Id::hash_of("other"), {epoch, 103}), 0U);
}

TEST_F(ResendsTest, ResendsOnlyThePartOfABatchThatTheRootLacks) {
  EXPECT_EQ(resend_after(103), 3U);
  ASSERT_EQ(queue.size(), 1U);
  EXPECT_EQ(queue.front().message.id.sequence, 4U);
  EXPECT_EQ(queue.front().message.count, 1U);
  ASSERT_EQ(queue.front().followers->size(), 1U);
  EXPECT_EQ(queue.front().followers->front().last_id, 6U);
  EXPECT_TRUE(resends.missing(group, {epoch, 103}).empty());
}

TEST_F(ResendsTest, ARecalledPublishKeepsItsPlaceAndIsNotQueuedTwice) {
  queue.emplace_back().message = sent[1];
  EXPECT_EQ(resend_after(100), 4U);
  std::vector<std::uint64_t> order;
  for (const PendingPublish& publish : queue) order.push_back(publish.message.id.sequence);
  EXPECT_EQ(order, (std::vector<std::uint64_t>{2, 4, 6}));
}

TEST_F(ResendsTest, IsResendingUntilTheLastPublishIsGone) {
  EXPECT_FALSE(resends.is_resending());
  resend_after(104);
  EXPECT_TRUE(resends.is_resending());
  queue.clear();
  EXPECT_FALSE(resends.is_resending());
}

}  // namespace
}  // namespace canopy::scribe
