#include "clients/nats/envelope.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "overlay/wire/content.hpp"
#include "support/seeds.hpp"

namespace canopy::clients::nats {
namespace {

Headers packed(std::string_view block, std::string_view reply = {}) {
  Headers headers;
  pack({.reply = reply, .header_block = block}, headers);
  return headers;
}

TEST(NatsEnvelope, FieldsBecomeHeaders) {
  EXPECT_EQ(packed("NATS/1.0\r\nA: 1\r\nA: 2\r\n\r\n", "r"),
            (Headers{{"A", "1"}, {"A", "2"}, {"Canopy-Nats-Reply", "r"}}));
  EXPECT_EQ(packed("NATS/1.0\r\nA:1\r\n\r\n"),
            (Headers{{"A", "1"}, {"Canopy-Nats-Block", "NATS/1.0\r\nA:1\r\n\r\n"}}));
}

TEST(NatsEnvelope, HeadersOfOtherPublishersCannotForgeLines) {
  const Headers headers{{"good", "1"},
                        {"a b", "2"},
                        {"a:b", "3"},
                        {"c", "4\r\nOther: 5"},
                        {"Canopy-Nats-Reply", "r 0\r\n\r\nMSG a 1"},
                        {"Canopy-Nats-Block-Size", "99"}};
  std::string storage, out;
  append_message_head(out, "a 1 ", unpack(headers, "xy", storage));
  EXPECT_EQ(out, "HMSG a 1 21 23\r\nNATS/1.0\r\ngood: 1\r\n\r\n");
}

TEST(NatsEnvelope, AnyBlockArrivesByteForByte) {
  const std::string large = "L: " + std::string(9000, 'v') + "\r\n";
  const std::string reserved = "Canopy-Nats-Reply: x\r\n";
  const std::string pieces[] = {"A: b\r\n", "Key: \r\n", large, "A:b\r\n", "A:  b\r\n", "\r\n",
                                "\r",       "\n",        ": ",  " 503",    reserved};
  for (std::uint64_t seed = 0; seed < seeds_or(20'000); ++seed) {
    Random random(seed);
    std::string bytes = random.below(8) == 0 ? "" : "NATS/1.0\r\n";
    const std::size_t kinds = 1 + random.below(std::size(pieces));
    for (auto count = random.below(random.below(4) == 0 ? 120 : 4); count != 0; --count)
      bytes += pieces[random.below(kinds)];
    if (random.below(8) != 0) bytes += "\r\n";
    const std::size_t block_size = bytes.size();
    const std::string_view all = bytes.append("payload");
    const std::string reply(random.below(2) * 4096, 'r');
    const Envelope sent{reply, "sender", all.substr(0, block_size), all.substr(block_size)};
    Headers headers;
    const std::string_view payload = pack(sent, headers);
    ASSERT_TRUE(wire::encoded_size(headers, payload, all.size())) << seed;
    std::string storage;
    ASSERT_TRUE(unpack(headers, payload, storage) == sent) << seed;
  }
}

}  // namespace
}  // namespace canopy::clients::nats
