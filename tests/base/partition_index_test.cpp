#include "base/partition_index.hpp"

#include <vector>

#include <gtest/gtest.h>

namespace canopy {
namespace {

TEST(PartitionIndex, FindsEveryPositionAtEverySize) {
  for (std::vector<std::size_t> items; items.size() < 40; items.push_back(items.size())) {
    for (std::size_t at = 0; at <= items.size(); ++at)
      EXPECT_EQ(partition_index(items, [at](std::size_t item) { return item < at; }), at);
  }
}

}  // namespace
}  // namespace canopy
