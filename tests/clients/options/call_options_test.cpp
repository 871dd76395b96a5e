// Where released clients differ. tests/system/http/options_test.py covers what they have in common.
#include "clients/options/call_options.hpp"

#include <map>
#include <stdexcept>

#include <gtest/gtest.h>

namespace canopy::clients {
namespace {

using OptionTexts = std::map<std::string, std::string>;

class TextSource final : public CallSource {
 public:
  TextSource(Dialect dialect, OptionTexts texts) : dialect_(dialect), texts_(std::move(texts)) {}

 private:
  Dialect dialect() const override { return dialect_; }
  bool is_set(const OptionSpec& flag) override { return texts_.contains(flag.name); }
  std::vector<std::string> values(const OptionSpec& option) override {
    if (!is_set(option)) return {};
    return {texts_.at(option.name)};
  }
  void refuse(const std::string& message) const override { throw std::invalid_argument(message); }

  Dialect dialect_;
  OptionTexts texts_;
};

JoinOptions join_in(Dialect dialect, OptionTexts texts = {}) {
  TextSource source(dialect, std::move(texts));
  return read_join(source);
}

TEST(CallOptions, EachDialectKeepsItsDefaults) {
  for (const auto dialect : {in_command, in_c, in_http}) EXPECT_FALSE(join_in(dialect).flow);
  EXPECT_TRUE(join_in(in_c).accept_anycast);
  EXPECT_FALSE(join_in(in_http).accept_anycast);
}

TEST(CallOptions, PrefetchShortensOnlyThePlainQueueOfC) {
  const std::size_t normal = JoinOptions().queue_messages_max;
  EXPECT_EQ(join_in(in_c, {{"prefetch", "5"}}).queue_messages_max, 5U);
  EXPECT_EQ(join_in(in_c, {{"prefetch", "5"}, {"queue-group", "w"}}).queue_messages_max, normal);
  EXPECT_EQ(join_in(in_http, {{"prefetch", "5"}}).queue_messages_max, normal);
  EXPECT_EQ(join_in(in_command, {{"prefetch", "4294967296"}}).prefetch, UINT32_MAX);
}

TEST(CallOptions, AnEmptyValueIsAbsentInC) {
  EXPECT_TRUE(join_in(in_c, {{"queue-group", ""}, {"until", "3"}}).until);
  EXPECT_THROW(join_in(in_http, {{"queue-group", ""}}), std::invalid_argument);
}

TEST(CallOptions, TheCommandPrefetchesFromAPatternOnlyInAQueueGroup) {
  OptionTexts texts{{"pattern", ""}, {"prefetch", "1"}};
  EXPECT_THROW(join_in(in_command, texts), std::invalid_argument);
  texts["queue-group"] = "w";
  EXPECT_EQ(join_in(in_command, texts).prefetch, 1U);
}

}  // namespace
}  // namespace canopy::clients
