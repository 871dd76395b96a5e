#include "overlay/peer/subscriptions/join_kind.hpp"

#include <gtest/gtest.h>

#include "overlay/durable/calls.hpp"

namespace canopy::peer {
namespace {

auto classified(const std::string& name, const JoinOptions& options) {
  return classify_join({name, "cluster"}, options);
}

TEST(JoinKind, APatternWithoutAWildcardJoinsItsGroup) {
  EXPECT_TRUE(std::holds_alternative<PatternJoin>(classified("a.*", {.pattern = true}).value()));
  EXPECT_TRUE(holds_alternative<GroupJoin>(classified("a.b", {.pattern = true}).value()));
  EXPECT_TRUE(holds_alternative<GroupJoin>(classified("a.*", {}).value()));
}

TEST(JoinKind, AQueueMemberGetsItsFilter) {
  for (const bool is_pattern : {false, true}) {
    const JoinKind kind = classified("a.*", {.pattern = is_pattern, .queue_group = "q"}).value();
    EXPECT_EQ(std::get<DirectJoin>(kind).filter.queue, "q");
    EXPECT_NE(std::get<DirectJoin>(kind).filter.literal, is_pattern);
  }
}

TEST(JoinKind, OnlyAGroupCanReadALog) {
  const auto of_group = [](const JoinOptions& options) {
    return get<GroupJoin>(classified("a", options).value());
  };
  EXPECT_TRUE(of_group({.until_end = true}).needs_log);
  EXPECT_TRUE(of_group({.resume_after = StreamPosition{durable::epoch_min, 1}}).resumes_log);
  EXPECT_FALSE(of_group({.resume_after = StreamPosition{0, 1}}).resumes_log);
  const auto error = classified("a", {.last = true, .consumer = "c", .direct = true}).error();
  EXPECT_EQ(error, errc::unsupported);
  EXPECT_EQ(error_cause(error), ErrorCause::live_only);
}

TEST(JoinKind, AConflictNamesBothOptions) {
  const std::vector<std::pair<JoinOptions, std::string>> cases = {
      {{.last = true, .pattern = true}, "`pattern` cannot be combined with `last`"},
      {{.requests = 1, .queue_group = "q"}, "`queue_group` cannot be combined with `requests`"},
      {{.presence = true, .direct = true}, "`direct` cannot be combined with `presence`"},
      {{.resume_after = StreamPosition{}, .pattern = true}, "with `resume_after`"},
      {{.token_only = true}, "`token_only` needs `pattern`"}};
  for (const auto& [options, text] : cases) {
    const auto error = classified("a.*", options).error();
    EXPECT_EQ(error, errc::bad_name);
    EXPECT_EQ(error_cause(error), ErrorCause::option_conflict);
    EXPECT_NE(error.message().find(text), std::string::npos) << error.message();
  }
}

TEST(JoinKind, AnInvalidNameIsNoConflict) {
  for (const JoinOptions& options : std::vector<JoinOptions>{{.pattern = true},
                                                             {.pattern = true, .direct = true},
                                                             {.consumer = "\n"},
                                                             {.queue_group = "\n"},
                                                             {.filter = ">.a"}}) {
    const auto error = classified("a.>.b", options).error();
    EXPECT_EQ(error, errc::bad_name);
    EXPECT_EQ(error_cause(error), ErrorCause::none);
  }
}

}  // namespace
}  // namespace canopy::peer
