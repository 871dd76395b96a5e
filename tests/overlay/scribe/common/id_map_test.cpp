#include "overlay/scribe/common/id_map.hpp"

#include <algorithm>
#include <map>
#include <string>

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::scribe {
namespace {

TEST(IdMap, BehavesLikeAMapWhileItGrowsAndShrinks) {
  Random random(7);
  IdMap<int> map;
  std::map<Id, int> model;
  for (int step = 0; step < 8000; ++step) {
    const Id id = Id::hash_of(std::to_string(random.below(80)), 16);
    const bool growing = step / 1000 % 2 == 0;
    if (growing && random.below(4) != 0) {
      ASSERT_EQ(map.try_emplace(id, step).second, model.try_emplace(id, step).second);
      ASSERT_EQ(map.at(id), model.at(id));
    } else {
      ASSERT_EQ(map.contains(id), model.contains(id));
      map.erase(id);
      model.erase(id);
      ASSERT_FALSE(map.contains(id));
    }
    ASSERT_TRUE(std::equal(map.begin(), map.end(), model.begin(), model.end()));
  }
}

}  // namespace
}  // namespace canopy::scribe
