#include "overlay/interest/published_names.hpp"

#include <map>

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::interest {
namespace {

using namespace std::chrono_literals;

Filter literal(const std::string& name) { return {.name = {name, "ann"}, .literal = true}; }

TEST(PublishedNames, TellsNamesApartHoweverManyInboxesAreUsed) {
  PublishedNames names;
  const MonoTime now = MonoTime() + 1s;
  names.note("ann", "svc.a", now, true);
  for (int count = 0; count < 10'000; ++count)
    names.note("ann", "_INBOX.x." + std::to_string(count), now, true);
  EXPECT_EQ(names.matching(literal("svc.a")), now);
  EXPECT_EQ(names.matching(literal("svc.b")), std::nullopt);
  EXPECT_EQ(names.matching({.name = {"svc.*", "ann"}}), now);
  EXPECT_EQ(names.skipped(hash_name("ann", "svc.b"), false), std::nullopt);
  EXPECT_EQ(names.skipped(hash_name("ann", "_INBOX.x.7"), true), now);
}

TEST(PublishedNames, NeverAnswersTooEarly) {
  for (const std::uint64_t distinct : {50U, 5000U, 50'000U}) {
    Random random(distinct);
    PublishedNames names;
    std::map<std::string, MonoTime> published;
    std::map<std::string, MonoTime> skipped;
    MonoTime now;
    for (int step = 0; step < 30'000; ++step) {
      const std::string name = "n." + std::to_string(random.below(distinct));
      const bool skips = random.below(2) == 0;
      names.note("ann", name, published[name] = now += 200us, skips);
      if (skips) skipped[name] = now;
    }
    for (const auto& [name, at] : published) ASSERT_GE(names.matching(literal(name)), at);
    for (const auto& [name, at] : skipped)
      ASSERT_GE(names.skipped(hash_name("ann", name), false), at);
  }
}

}  // namespace
}  // namespace canopy::interest
