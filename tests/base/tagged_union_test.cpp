#include "base/tagged_union.hpp"

#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy {
namespace {

struct Nested;
struct Wrapper {
  std::shared_ptr<Nested> inner;
};
struct alignas(64) Aligned {
  int number = 7;
};
struct Nested : TaggedUnion<int, std::string, Wrapper, Aligned, std::shared_ptr<int>> {
  using TaggedUnion::TaggedUnion;
};

static_assert(alignof(Nested) == alignof(Aligned));
static_assert(!std::is_constructible_v<Nested, long>, "only exact alternatives convert");

TEST(TaggedUnion, StartsWithItsFirstAlternative) {
  const Nested value;
  EXPECT_EQ(value.index(), 0U);
  EXPECT_EQ(get<int>(value), 0);
  EXPECT_EQ(get_if<std::string>(&value), nullptr);
  EXPECT_EQ(get_if<int>(static_cast<const Nested*>(nullptr)), nullptr);
}

TEST(TaggedUnion, VisitsTheAlternativeThatItHolds) {
  Nested value = std::string("text");
  visit([]<class T>(T& held) { held = T{}; }, value);
  EXPECT_EQ(get<std::string>(value), "");
  EXPECT_EQ(visit([](const auto& held) { return sizeof held; }, std::as_const(value)),
            sizeof(std::string));
}

TEST(TaggedUnion, EmplacesByIndexOnlyWhatExists) {
  Nested value = 5;
  EXPECT_FALSE(value.emplace_at(Nested::alternative_count));
  EXPECT_EQ(get<int>(value), 5);
  EXPECT_TRUE(value.emplace_at(3));
  EXPECT_EQ(get<Aligned>(value).number, 7);
}

TEST(TaggedUnion, TakesAPartOfItsOwnValue) {
  const std::string text(100, 'x');
  Nested value = Wrapper{std::make_shared<Nested>(text)};
  value = std::move(*get<Wrapper>(value).inner);
  EXPECT_EQ(get<std::string>(value), text);
}

TEST(TaggedUnion, RefusesToGetAnotherAlternative) {
  const Nested value = 5;
  EXPECT_DEATH(get<std::string>(value), "holds_alternative");
}

TEST(TaggedUnion, DestroysEachValueExactlyOnce) {
  using Counted = std::shared_ptr<int>;
  const Counted counted = std::make_shared<int>();
  std::vector<Nested> values(8);
  Random random(1);
  for (int step = 0; step < 10'000; ++step) {
    Nested& to = values[random.below(values.size())];
    Nested& from = values[random.below(values.size())];
    switch (random.below(4)) {
      case 0: to = counted; break;
      case 1: to = from; break;
      case 2: to = std::move(from); break;
      default: to.emplace_at(random.below(Nested::alternative_count));
    }
    const auto holders = std::ranges::count_if(values, [&](const Nested& value) {
      return holds_alternative<Counted>(value) && get<Counted>(value) == counted;
    });
    ASSERT_EQ(counted.use_count(), holders + 1) << "step " << step;
  }
}

}  // namespace
}  // namespace canopy
