// Limits hold for calls that are all prepared before the first one is applied.
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "storage/queue/loop.hpp"
#include "storage/queue/policy/policy.hpp"

namespace canopy::queue {
namespace {

class ConcurrentLimits : public testing::Test {
 protected:
  ConcurrentLimits() { loop_.create("q"); }

  void begin_permissions(int count, int accounts_each) {
    AddPermission action{named("q"), "", {}, {"SendMessage"}};
    for (int i = 0; i < accounts_each; ++i)
      action.accounts.push_back(std::to_string(111'111'111'000 + i));
    for (int i = 0; i < count; ++i) {
      action.label = "label" + std::to_string(i);
      loop_.begin(action);
    }
  }

  void begin_tags(int count) {
    for (int i = 0; i < count; ++i) loop_.begin(TagQueue{named("q"), {{std::to_string(i), "v"}}});
  }

  Texts errors() {
    loop_.settle();
    Texts messages;
    for (const auto& [token, outcome] : loop_.answers) {
      if (!outcome) messages.push_back(outcome.error().message);
    }
    return messages;
  }

  // Checks the queue as it is, and after a replay of the log with much lower limits.
  void expect_stored(std::size_t statements, std::size_t tags) {
    Limits low;
    low.policy_bytes_max = low.permission_statements_max = low.tags_max = 1;
    Loop replayed(low);
    replayed.log = loop_.log;
    const TestStore empty;
    replayed.restart(&empty);
    for (Loop* loop : {&loop_, &replayed}) {
      EXPECT_EQ(statement_count(loop->attribute("q", "Policy")), statements);
      EXPECT_EQ(loop->ask<ListQueueTagsResult>(ListQueueTags{named("q")}).tags.size(), tags);
    }
  }

  Loop loop_;
};

TEST_F(ConcurrentLimits, PolicySize) {
  begin_permissions(3, 100);
  const Texts refused = errors();
  ASSERT_EQ(refused.size(), 1U);
  EXPECT_TRUE(contains(refused[0], "the limit is 8192"));
  expect_stored(2, 0);
}

TEST_F(ConcurrentLimits, StatementCount) {
  begin_permissions(22, 1);
  EXPECT_EQ(errors(), Texts(2, "21 Statements were found, maximum allowed is 20."));
  expect_stored(20, 0);
}

TEST_F(ConcurrentLimits, TagCount) {
  begin_tags(52);
  begin_tags(1);  // replaces a tag, which needs no room
  EXPECT_EQ(errors(), Texts(2, "Too many tags added for queue q."));
  expect_stored(0, 50);
}

TEST_F(ConcurrentLimits, CommandsOfTheFirstReleaseAreNotChecked) {
  begin_permissions(22, 100);
  begin_tags(52);
  for (auto& [pending, token] : loop_.pending) {
    if (auto* add = get_if<command::AddPermission>(&pending.body)) add->limits.reset();
    if (auto* set = get_if<command::SetTags>(&pending.body)) set->tags_max.reset();
  }
  EXPECT_EQ(errors(), Texts());
  expect_stored(22, 52);
}

}  // namespace
}  // namespace canopy::queue
