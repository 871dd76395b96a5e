// What keeps a slow link responsive: turns between groups, fragments, and limits on the socket.
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "node/links/flight_limit.hpp"
#include "node/links/fragments.hpp"
#include "node/links/outbox.hpp"
#include "node/links/send_budget.hpp"
#include "support/seeds.hpp"

namespace canopy::net {
namespace {

using namespace std::chrono_literals;

class LanesTest : public ::testing::Test {
 protected:
  void push(std::string_view group, std::uint64_t number, std::size_t bytes) {
    outbox.push(wire::Multicast{.group = Id::hash_of(group),
                                .sequence = number,
                                .body = Buffer::copy_of(std::string(bytes, 'x'))});
  }
  static std::uint64_t number_of(const std::optional<wire::Message>& message) {
    return message ? get<wire::Multicast>(*message).sequence : 0;
  }
  std::vector<std::uint64_t> drain() {
    std::vector<std::uint64_t> numbers;
    while (!outbox.empty()) numbers.push_back(number_of(outbox.pop()));
    return numbers;
  }

  OutboxLimits limits;
  ClassCounts dropped;
  Outbox outbox{limits, dropped};
};

TEST_F(LanesTest, AShortQueueKeepsItsOrderAcrossGroups) {
  push("a", 1, 100);
  push("a", 2, 100);
  push("b", 3, 100);
  EXPECT_EQ(drain(), (std::vector<std::uint64_t>{1, 2, 3}));
}

TEST_F(LanesTest, GroupsShareABacklogByBytes) {
  for (std::uint64_t i = 1; i <= 3; ++i) push("large", i, 40'000);
  for (std::uint64_t i = 11; i <= 14; ++i) push("small", i, 21'000);
  push("quiet", 21, 10);
  EXPECT_GT(outbox.lane_bytes(Id::hash_of("large")), 120'000U);
  EXPECT_EQ(drain(), (std::vector<std::uint64_t>{1, 11, 21, 12, 2, 13, 14, 3}));
  EXPECT_EQ(outbox.lane_bytes(Id::hash_of("large")), 0U);
}

TEST_F(LanesTest, ACreditRequestLeavesInTheTurnOfTheMessageBeforeIt) {
  push("a", 1, 40'000);
  outbox.push(wire::CreditRequest{Id::hash_of("a"), 1});
  push("a", 2, 40'000);
  push("b", 3, 40'000);
  EXPECT_EQ(number_of(outbox.pop()), 1U);
  EXPECT_TRUE(holds_alternative<wire::CreditRequest>(*outbox.pop()));
  EXPECT_EQ(drain(), (std::vector<std::uint64_t>{3, 2}));
}

TEST_F(LanesTest, AFewQuietGroupsDoNotWaitForARoundOfManyBusyOnes) {
  for (std::uint64_t i = 1; i <= 8; ++i) push("busy" + std::to_string(i), i, 60'000);
  for (std::uint64_t i = 11; i <= 15; ++i) push("quiet" + std::to_string(i), i, 100);
  push("quiet11", 16, 100);
  EXPECT_EQ(drain(), (std::vector<std::uint64_t>{11, 12, 13, 14, 1, 2, 3, 4, 5, 6, 7, 8, 15, 16}));
}

TEST_F(LanesTest, AQuietGroupThatIsAlreadyWaitingCatchesUpInOrder) {
  for (std::uint64_t i = 1; i <= 7; ++i) push("busy" + std::to_string(i), i, 60'000);
  push("quiet", 11, 100);
  push("quiet", 12, 100);
  push("busy8", 8, 60'000);
  push("quiet", 13, 100);
  push("quiet", 14, 100);
  EXPECT_EQ(drain(), (std::vector<std::uint64_t>{11, 12, 13, 14, 1, 2, 3, 4, 5, 6, 7, 8}));
}

TEST_F(LanesTest, OnlySmallMessagesOfOtherGroupsPassALargeOne) {
  push("busy", 1, 10);
  push("large", 2, 5000);
  push("large", 3, 10);
  push("quiet", 4, 10);
  EXPECT_EQ(number_of(outbox.pop_beside(Id::hash_of("busy"), 1000)), 4U);
  EXPECT_FALSE(outbox.pop_beside(Id::hash_of("busy"), 1000));
  EXPECT_EQ(drain(), (std::vector<std::uint64_t>{1, 2, 3}));
}

wire::EncodedFrame random_frame(Random& random, std::uint8_t kind) {
  std::string body(random.below(100'000), '\0');
  for (char& c : body) c = static_cast<char>(random.next());
  const std::size_t header_size = random.below(random.chance(0.2) ? wire::max_header : 100);
  wire::EncodedFrame frame = wire::make_frame(kind, header_size, Buffer::copy_of(body));
  std::fill_n(wire::header_of(frame), header_size, 'h');
  return frame;
}

TEST(Fragments, GiveEachFrameBackOnceAndWhole) {
  Reassembler reassembler(wire::default_max_frame);
  for (std::uint64_t seed = 1; seed <= seeds_or(300); ++seed) {
    Random random(seed);
    const wire::EncodedFrame frame = random_frame(random, 0x4b);
    Fragmenter fragmenter;
    fragmenter.start(frame, {});
    int delivered = 0;
    const auto check = [&](const wire::Frame& whole) {
      ++delivered;
      EXPECT_EQ(whole.kind, 0x4b);
      EXPECT_TRUE(whole.header == wire::view_of(frame).header && whole.body == frame.body);
    };
    while (fragmenter.bytes_left() != 0) {
      ASSERT_EQ(delivered, 0);
      const wire::EncodedFrame fragment = fragmenter.next(1 + random.below(20'000));
      ASSERT_EQ(reassembler.add(wire::view_of(fragment), check), std::nullopt);
    }
    ASSERT_EQ(delivered, 1) << "seed " << seed;
  }
}

TEST(Fragments, RefuseNestingExcessBytesAndOversizedFrames) {
  const auto problem_with = [](const std::string& bytes) {
    return Reassembler(1000).add({wire::frame_kind::link_fragment, 0, {}, Buffer::copy_of(bytes)},
                                 [](const wire::Frame&) { ADD_FAILURE(); });
  };
  EXPECT_TRUE(problem_with(wire::make_frame(wire::frame_kind::link_fragment, 0).head));
  EXPECT_TRUE(problem_with(wire::make_frame(0x4b, 0).head + "x"));
  EXPECT_TRUE(problem_with(wire::make_frame(0x4b, 2000).head));
}

TEST(SendBudget, FollowsTheRateOfAFullLinkInBothDirections) {
  SendBudget budget(true);
  MonoTime now{1h};
  std::uint64_t written = 0;
  const auto after_a_second_at = [&](std::uint64_t bytes_per_second, bool full) {
    for (int i = 0; i < 200; ++i) {
      if (full) budget.socket_full();
      budget.update(written += bytes_per_second / 200, now += 5ms);
    }
    return budget.bytes();
  };
  EXPECT_EQ(after_a_second_at(100'000, true), SendBudget::bytes_min);
  EXPECT_EQ(after_a_second_at(100'000'000, true), SendBudget::bytes_max);
  EXPECT_EQ(after_a_second_at(1000, false), SendBudget::bytes_max);
  EXPECT_EQ(after_a_second_at(1'000'000, true), 20'000U);
  EXPECT_EQ(SendBudget(false).bytes(), SendBudget::bytes_max);
}

class FlightLimitTest : public ::testing::Test {
 protected:
  std::size_t after(Duration span, Duration round_trip, std::size_t in_flight = 200'000) {
    for (const MonoTime end = now + span; now < end; now += 1ms) {
      if (limit.is_due(now))
        limit.update({round_trip, in_flight, written, losing ? ++retransmissions : retransmissions,
                      path, beside_distant},
                     now);
      written += bytes_per_ms;
    }
    return limit.bytes();
  }

  FlightLimit limit;
  std::uint64_t written = 0;
  std::uint64_t bytes_per_ms = 0;
  std::uint32_t retransmissions = 0;
  bool losing = false;
  Duration path{};
  bool beside_distant = false;
  MonoTime now{1h};
};

TEST_F(FlightLimitTest, AppliesOnlyWhileTheRoundTripIsAboveItsMinimum) {
  EXPECT_EQ(after(1s, 1ms), 0U);
  EXPECT_EQ(after(600ms, 50ms), 16U << 10);
  EXPECT_EQ(after(1s, 2ms), 0U);
}

TEST_F(FlightLimitTest, StartsSmallAfterAPauseAndDoublesEachStep) {
  after(1s, 1ms);
  EXPECT_EQ(after(2s, 1ms, 100), 16U << 10);
  EXPECT_EQ(after(40ms, 1ms), 64U << 10);
  EXPECT_EQ(after(60ms, 1ms), 0U);
}

TEST_F(FlightLimitTest, DoesNotThrottleAFastConnectionForAShortQueue) {
  bytes_per_ms = 4000;
  after(1s, 1ms);
  EXPECT_NEAR(static_cast<double>(after(5s, 20ms)), 100'000, 1000);
}

TEST_F(FlightLimitTest, ShrinksFurtherOnlyForLossesInALongQueue) {
  after(1s, 1ms);
  losing = true;
  EXPECT_EQ(after(1s, 2ms), 0U);
  EXPECT_EQ(after(5s, 200ms), 5U << 10);
  EXPECT_LT(limit.write_bytes_max(), limit.bytes());
  losing = false;
  EXPECT_EQ(after(1s, 2ms), 0U);
}

TEST_F(FlightLimitTest, ADistantPathIsLimitedOnlyInAVeryLongQueueAndKeepsThreeRoundTrips) {
  path = 30ms;
  EXPECT_EQ(after(3s, 30ms, 100), 0U);
  bytes_per_ms = 500;
  EXPECT_EQ(after(3s, 130ms), 0U);
  EXPECT_NEAR(static_cast<double>(after(10s, 600ms)), 500 * (3 * 30 + 25), 1000);
  EXPECT_EQ(after(1s, 40ms), 0U);
}

TEST_F(FlightLimitTest, ANearPathDoesNotYieldToTheQueueOfDistantOnes) {
  beside_distant = true;
  after(1s, 1ms);
  EXPECT_EQ(after(600ms, 50ms), 0U);
}

TEST_F(FlightLimitTest, ToleratesJitterOnALongPathAndOtherTrafficsQueue) {
  after(1s, 100ms);
  EXPECT_EQ(after(2s, 160ms), 0U);
  EXPECT_EQ(after(30s, 300ms), 0U);
}

}  // namespace
}  // namespace canopy::net
