#include "node/diagnostics/turns.hpp"

#include <algorithm>
#include <set>
#include <string>

#include <gtest/gtest.h>

namespace canopy::node {
namespace {

TEST(Turns, CoverEveryItemHoweverManyAreUrgent) {
  constexpr std::size_t size = 64;
  for (const std::size_t count : {size - 1, size, size + 1, 10 * size}) {
    for (const std::size_t urgent : {std::size_t{0}, std::size_t{1}, count}) {
      Turns<std::size_t> turns(size);
      std::set<std::size_t> seen;
      const std::size_t fixed = std::min(urgent, size / 2);
      for (std::size_t covered = fixed; covered < count; covered += size - fixed) {
        for (std::size_t i = 0; i < count; ++i)
          turns.offer(Id::hash_of(std::to_string(i)), i, i < urgent);
        const std::vector<std::size_t> sample = turns.take();
        ASSERT_EQ(sample.size(), std::min(count, size));
        EXPECT_EQ(turns.postponed(), count - sample.size());
        EXPECT_TRUE(urgent == 0 || sample.front() == 0);
        seen.insert(sample.begin(), sample.end());
      }
      EXPECT_EQ(seen.size(), count) << urgent << " urgent";
    }
  }
}

}  // namespace
}  // namespace canopy::node
