#include "io/http/output_buffer.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::net {
namespace {

TEST(OutputBuffer, KeepsEveryByteInOrderAcrossPartialWrites) {
  Random random(1);
  OutputBuffer buffer;
  std::string expected;
  for (int round = 0; round < 2000; ++round) {
    const auto pieces = buffer.front(1 + random.below(16));
    for (auto appends = random.below(4); appends > 0; --appends) {
      const std::string bytes(random.below(9000), static_cast<char>(random.next()));
      expected += bytes;
      random.chance(0.5) ? buffer.append(bytes) : buffer.append(Payload(bytes));
    }
    std::string offered;
    for (const std::string_view piece : pieces) offered += piece;
    ASSERT_TRUE(expected.starts_with(offered));
    const std::size_t written =
        random.chance(0.3) ? offered.size() : random.below(offered.size() + 1);
    buffer.consume(written);
    expected.erase(0, written);
    ASSERT_EQ(buffer.size(), expected.size());
  }
}

}  // namespace
}  // namespace canopy::net
