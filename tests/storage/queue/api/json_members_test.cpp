#include "storage/queue/api/json_members.hpp"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::queue {
namespace {

// A random object, and the same with additional members that are null.
std::pair<boost::json::object, boost::json::object> object_and_padded(Random& random, int depth) {
  boost::json::object plain;
  boost::json::object padded;
  for (const char* name : {"z", "null", "a:\"", "m"}) {
    const std::uint64_t kind = random.below(depth == 0 ? 3 : 5);
    if (kind == 0) {
      padded[name] = nullptr;
    } else if (kind <= 2) {
      plain[name] = padded[name] = kind == 1 ? boost::json::value("null") : boost::json::value(1);
    } else {
      const auto inner = object_and_padded(random, depth - 1);
      plain[name] = inner.first;
      padded[name] = inner.second;
      if (kind == 3) continue;
      plain[name] = boost::json::array{nullptr, inner.first};
      padded[name] = boost::json::array{nullptr, inner.second};
    }
  }
  return {plain, padded};
}

TEST(JsonMembers, OnlyNullMembersAreRemovedAndTheOthersKeepTheirOrder) {
  Random random(1);
  for (int i = 0; i < 500; ++i) {
    const auto [plain, padded] = object_and_padded(random, 3);
    ASSERT_EQ(without_null_members(boost::json::serialize(padded)), boost::json::serialize(plain));
  }
}

TEST(JsonMembers, OtherTextsKeepTheirSpelling) {
  for (const char* text : {"", "null", "[null]", R"({"a": null)", R"({ "a": [null, 1.50] })",
                           R"({"a": 1, "a": 2, "b": null})", R"({"a": 1, "a": null})"})
    EXPECT_EQ(without_null_members(text), text);
}

}  // namespace
}  // namespace canopy::queue
