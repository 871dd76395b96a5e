#include "overlay/wire/cumulative.hpp"

#include <tuple>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::wire {
namespace {

using Said = std::tuple<MessageId, std::uint64_t, std::uint64_t, std::uint32_t, std::uint8_t>;

// Everything but a receipt's room, of which only the largest counts.
std::vector<Said> said_by(const std::vector<Message>& messages) {
  std::vector<Said> said;
  for (const Message& message : messages) {
    if (const auto* acks = get_if<ReplyAck>(&message)) {
      for_each_absorbed(*acks, [&](const ReplyAck& ack) {
        said.emplace_back(ack.id, 0, 0, ack.number, std::to_underlying(ack.state));
      });
    } else {
      for_each_absorbed(get<AnycastReceipt>(message), [&](const AnycastReceipt& receipt) {
        said.emplace_back(receipt.id, receipt.line, receipt.serial, receipt.taken,
                          std::to_underlying(receipt.refusal));
      });
    }
  }
  return said;
}

std::vector<Message> merged(const std::vector<Message>& messages) {
  std::vector<Message> queue;
  for (const Message& message : messages)
    if (queue.empty() || !absorb(queue.back(), message)) queue.push_back(message);
  return queue;
}

TEST(Cumulative, MergedMessagesSayTheSameInTheSameOrder) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    Random random(seed);
    const auto is_odd = [&] { return random.chance(0.03); };
    std::vector<Message> messages;
    MessageId id{Id::hash_of("asker"), 1, 0};
    std::uint64_t serial = 0;
    for (int index = 0; index < 400; ++index) {
      id.sequence += is_odd() ? random.below(3) : 1;
      id.incarnation += is_odd() ? 1 : 0;
      serial += is_odd() ? 2 : 1;
      if (index / 100 % 2 == 0) {
        messages.emplace_back(
            ReplyAck{id, is_odd() ? 2U : 1U, is_odd() ? AskerState::over : AskerState::waits});
      } else {
        messages.emplace_back(
            AnycastReceipt{is_odd() ? 2U : 1U, id, serial, is_odd() ? 0U : 1U,
                           is_odd() ? AnycastRefusal::waits : AnycastRefusal::none});
      }
    }
    const std::vector<Message> queue = merged(messages);
    EXPECT_LT(queue.size(), messages.size() / 2) << "seed " << seed;
    EXPECT_TRUE(said_by(queue) == said_by(messages)) << "seed " << seed;
  }
}

TEST(Cumulative, OneMessageStandsForAtMost256AndKeepsTheLargestRoom) {
  std::vector<Message> messages;
  for (std::uint32_t number = 1; number <= 300; ++number)
    messages.emplace_back(AnycastReceipt{
        .id = {.sequence = number}, .serial = number, .taken = 1, .room = number == 7 ? 90U : 5U});
  const std::vector<Message> queue = merged(messages);
  ASSERT_EQ(queue.size(), 2U);
  EXPECT_EQ(get<AnycastReceipt>(queue[0]).following, 255);
  EXPECT_EQ(get<AnycastReceipt>(queue[0]).room, 90U);
  EXPECT_TRUE(said_by(queue) == said_by(messages));
}

}  // namespace
}  // namespace canopy::wire
