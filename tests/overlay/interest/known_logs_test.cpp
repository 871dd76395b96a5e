// What a peer remembers of logs after the table has lost them, on a ring in virtual time.
#include "overlay/interest/known_logs.hpp"

#include <gtest/gtest.h>

#include "overlay/scribe/mini_net.hpp"

namespace canopy::interest {
namespace {

class KnownLogsTest : public testing::Test {
 protected:
  static constexpr std::size_t logs_max = 40;

  static Id group_of(const std::string& log) { return scribe::group_id({log, "ann"}, Id::bits); }

  void expire_subject_of(const std::string& log) {
    const Filter filter{.name = {log + ".>", "ann"}, .active = true, .log = log};
    Entry entry;
    index.add(filter, entry);
    logs.keep_subject(entry);
    index.remove(entry);
  }

  bool captures(const std::string& log) {
    for (int second = 0; second < 10; ++second) {
      logs.tick();
      net.run_for(std::chrono::seconds(1));
    }
    return index.has_log_for({log + ".eu", "ann"});
  }

  scribe::test::MiniNet net{1};
  scribe::test::Box& box = [this]() -> auto& {
    net.build(1);
    return *net.live().front();
  }
  ();
  const Host host{net.config.scribe, box.peer->pastry(), box.scribe(), box};
  Index index;
  KnownLogs logs{host, index, logs_max};
};

TEST_F(KnownLogsTest, SubjectsOutlastAnIgnorantRootAndEndWithTheirGroup) {
  expire_subject_of("orders");
  EXPECT_TRUE(captures("orders"));
  ASSERT_FALSE(net.join(box.ref, {"orders", "ann"}));
  EXPECT_TRUE(captures("orders"));
  ASSERT_FALSE(net.create(box.ref, {"orders", "ann"}, wire::GroupMode::durable));
  EXPECT_TRUE(captures("orders"));
  EXPECT_TRUE(logs.contains(group_of("orders")));
  ASSERT_FALSE(net.remove(box.ref, {"orders", "ann"}));
  EXPECT_FALSE(captures("orders"));
  EXPECT_FALSE(logs.contains(group_of("orders")) || index.has_names());
}

TEST_F(KnownLogsTest, ANewDefinitionEndsTheOldSubjects) {
  expire_subject_of("ordered");
  expire_subject_of("plain");
  ASSERT_FALSE(net.create(box.ref, {"ordered", "ann"}, wire::GroupMode::ordered));
  box.scribe().create({"plain", "ann"}, wire::GroupMode::durable, nullptr, nullptr,
                      [](auto, const auto&) {}, false, {.first_store = 1});
  EXPECT_FALSE(captures("ordered"));
  EXPECT_FALSE(captures("plain"));
}

TEST_F(KnownLogsTest, TheTableTakesOverWhenAnOwnerReturns) {
  expire_subject_of("orders");
  Entry returned;
  index.add({.name = {"orders.>", "ann"}, .log = "orders"}, returned);
  EXPECT_TRUE(captures("orders"));
  EXPECT_EQ(index.filters(), 1U);
  index.remove(returned);
}

TEST_F(KnownLogsTest, TheOldestLogsMakeRoomAndAllExpire) {
  net.config.scribe.deletion_memory = std::chrono::seconds(15);
  for (std::size_t count = 1; count <= 10 * logs_max; ++count) {
    expire_subject_of(std::to_string(count));
    net.run_for(std::chrono::milliseconds(1));
    ASSERT_EQ(index.filters(), std::min(count, logs_max));
    ASSERT_EQ(logs.evicted(), count - index.filters());
  }
  EXPECT_TRUE(captures(std::to_string(9 * logs_max + 1)));
  EXPECT_FALSE(captures(std::to_string(10 * logs_max)));
}

}  // namespace
}  // namespace canopy::interest
