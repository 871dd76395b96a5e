// The last messages of names without a group.
#include "overlay/delivery/last_names.hpp"

#include <gtest/gtest.h>

namespace canopy::delivery {
namespace {

TEST(LastNames, KeepsAQuietNameBesideBusyOnesUntilNewNamesFillIt) {
  LastNames last(64 << 10);
  const auto text_of = [&](std::uint64_t hash) {
    const auto message = LastNames::decode(Buffer::copy_of(last.find(hash)));
    return message ? std::string(message->body.view()) : "none";
  };
  last.record(0, {}, "quiet");
  for (std::uint64_t round = 0; round < 10'000; ++round)
    last.record(1 + round % 10, {}, std::string(round % 97, 'x') + std::to_string(round));
  EXPECT_EQ(text_of(0), "quiet");
  EXPECT_TRUE(text_of(10).ends_with("x9999"));
  last.record(10, {}, std::string(1 << 20, 'x'));
  EXPECT_EQ(text_of(10), "none");  // rather than an earlier message
  for (std::uint64_t hash = 100; hash < 10'000; ++hash) last.record(hash, {}, "new");
  EXPECT_EQ(text_of(0), "none");
  EXPECT_EQ(text_of(9999), "new");
}

}  // namespace
}  // namespace canopy::delivery
