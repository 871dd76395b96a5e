#include "storage/placement/channel.hpp"

#include <deque>

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "storage/placement/call_codec.hpp"

namespace canopy::placement {
namespace {

using namespace std::chrono_literals;
using Messages = std::vector<std::string>;

class ChannelTest : public testing::Test {
 protected:
  ChannelTest() {
    a.watch({2, {}}, now);
    b.watch({1, {}}, now);
    a.tick(now);
    carry();
  }

  void carry() {
    for (; !to_b.empty(); to_b.pop_front()) b.receive(to_b.front(), now);
  }
  void send(const std::string& message) {
    a.post(2, message, now);
    a.flush(now);
  }

  MonoTime now{100s};
  std::deque<Buffer> to_b;
  Messages delivered;
  Channel a{1, "secret", [this](const auto&, const Buffer& frame) { to_b.push_back(frame); }, {}};
  Channel b{2, "secret", [this](const auto&, const Buffer& frame) { a.receive(frame, now); },
            [this](GatewayId, const Buffer& message, MonoTime) {
              delivered.emplace_back(message.view());
            }};
};

TEST_F(ChannelTest, ReachabilityEndsWithSilence) {
  EXPECT_TRUE(a.is_reachable(2, now) && b.is_reachable(1, now));
  EXPECT_FALSE(a.is_reachable(2, now + 2s));
}

TEST_F(ChannelTest, ALargeMessageThatArrivesSlowlyIsNoSilence) {
  send(std::string(600'000, 'x'));
  for (; !to_b.empty(); to_b.pop_front()) {
    now += static_cast<int>(to_b.front().size()) * 5us;
    EXPECT_TRUE(b.is_reachable(1, now));
    b.receive(to_b.front(), now);
  }
  EXPECT_EQ(delivered.size(), 1U);
}

TEST_F(ChannelTest, MessagesBeyondTheWindowWaitForTheReceiver) {
  for (const std::size_t mebibytes : {7U, 9U, 80U}) {
    delivered.clear();
    for (std::size_t i = 0; i < mebibytes; ++i) send(std::string(1 << 20, 'x'));
    for (; !to_b.empty(); to_b.pop_front()) {
      ASSERT_LE(to_b.size(), 2 * 8 * 17U);  // two windows, with 17 frames for each message
      b.receive(to_b.front(), now += 1ms);
    }
    EXPECT_EQ(delivered.size(), mebibytes);
  }
}

TEST_F(ChannelTest, AMessageThatHasWaitedTooLongIsReportedAsLost) {
  int losses = 0;
  b.on_loss([&losses](GatewayId) { ++losses; });
  send(std::string(9 << 20, 'x'));
  send("behind it");
  now += 6s;
  carry();
  b.tick(now += 1s);
  send("later");
  carry();
  EXPECT_TRUE(delivered == Messages{"later"});
  EXPECT_EQ(losses, 1);
}

TEST_F(ChannelTest, IgnoresAGatewayThatItDoesNotWatch) {
  unsigned replies = 0;
  Channel stranger{3, "secret", [&](const auto&, const auto&) { ++replies; }, {}};
  a.watch({3, {}}, now);
  a.tick(now);
  ASSERT_EQ(to_b.size(), 1U);
  stranger.receive(to_b.front(), now);
  stranger.tick(now + 1s);
  EXPECT_EQ(replies, 0U);
}

TEST_F(ChannelTest, DropsReplayedAlteredAndLateFrames) {
  send("once");
  std::string altered(to_b.front().view());
  altered[43] ^= 1;
  to_b.push_back(to_b.front());
  to_b.push_front(Buffer::copy_of(altered));
  carry();
  send("late");
  now += 6s;
  carry();
  EXPECT_EQ(delivered, Messages{"once"});
  EXPECT_EQ(b.rejected(), 1U);
  b.tick(now);
  send("again");
  carry();
  EXPECT_EQ(delivered.back(), "again");
}

TEST_F(ChannelTest, ALostFrameLosesOnlyItsOwnBatch) {
  Random random(1);
  Messages expected;
  for (char letter = 'a'; letter <= 'z'; ++letter) {
    const std::string message(random.below(2'000'000), letter);
    send(message);
    if (random.below(2) == 0)
      to_b.erase(to_b.begin() + static_cast<int>(random.below(to_b.size())));
    else
      expected.push_back(message);
    carry();
  }
  EXPECT_TRUE(delivered == expected);
}

// Gateways of different versions must agree on these bytes.
TEST(CallCodec, ReadsAKnownMessageWithMissingAndUnknownFields) {
  using namespace std::string_view_literals;
  const auto bytes =
      "\1\7"
      "\0\0\0\4\1p\3?"
      "\0\0\0\2\1a"
      "\20\0\0\0\14"
      "\0\0\0\6\1r\1a\1q\1h"sv;
  const Forwarded decoded = decode_forwarded(Buffer::copy_of(bytes));
  const auto& call = std::get<ForwardedCall>(decoded.content);
  EXPECT_EQ(decoded.id, 7U);
  EXPECT_EQ(call.partition, (queue::PartitionId{"p", 3}));
  EXPECT_FALSE(call.caller.local);
  EXPECT_EQ(get<queue::DeleteMessage>(call.action).queue, (queue::QueueName{"r", "a", "q"}));
  EXPECT_EQ(get<queue::DeleteMessage>(call.action).receipt_handle, "h");
}

TEST(CallCodec, AnAnswerOfAnUnknownKindBecomesAnErrorThatIsNotRetried) {
  const Forwarded decoded = decode_forwarded(Buffer::copy_of("\2\7\177later"));
  EXPECT_EQ(decoded.id, 7U);
  const queue::Error error = std::get<queue::Outcome>(decoded.content).error();
  EXPECT_EQ(error.code, queue::ErrorCode::internal_failure);
  EXPECT_NE(error.message.find("cannot read"), std::string::npos);
}

TEST(CallCodec, WhateverDecodesSurvivesARoundTrip) {
  const queue::SendEntry entry{
      "id", Buffer::copy_of("body"), {{"k", {"String", false, "v"}}}, "t", -3, {}, "g"};
  const std::string valid = encode_call(9, {"pool", 2}, {"a", "p"},
                                        queue::SendMessageBatch{{"r", "a", "q"}, {entry, entry}});
  const auto recode = [](const std::string& bytes) {
    const Forwarded decoded = decode_forwarded(Buffer::copy_of(bytes));
    const auto* call = std::get_if<ForwardedCall>(&decoded.content);
    return call != nullptr ? encode_call(decoded.id, call->partition, call->caller, call->action,
                                         call->basis_age)
                           : "";
  };
  EXPECT_EQ(recode(valid), valid);
  for (std::size_t size = 0; size < valid.size(); ++size)
    EXPECT_EQ(recode(valid.substr(0, size)), "");
  Random random(1);
  for (int round = 0; round < 20'000; ++round) {
    std::string bytes = valid;
    for (int i = 0; i < 2; ++i)
      bytes[random.below(bytes.size())] =
          static_cast<char>(random.next() >> (56 + random.below(8)));
    const std::string once = recode(bytes);
    ASSERT_EQ(recode(once), once);
  }
}

}  // namespace
}  // namespace canopy::placement
