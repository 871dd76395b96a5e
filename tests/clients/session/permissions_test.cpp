#include "clients/session/permissions.hpp"

#include <gtest/gtest.h>

namespace canopy::clients {
namespace {

Permissions permissions_of(const std::string& rights,
                           ClientProtocol protocol = ClientProtocol::nats) {
  return {Tokens::parse("aaaaaaaaaaaaaaaa " + rights).identify("aaaaaaaaaaaaaaaa"), protocol,
          "ring"};
}

TEST(Permissions, APublisherHasOnlyItsOwnInbox) {
  const JoinOptions options{.accept_anycast = false, .pattern = true};
  EXPECT_TRUE(permissions_of("publish").may_subscribe({"_INBOX.abc.*", ""}, options));
  for (const char* filter : {"_INBOX.>", "_INBOX.*.1", "orders"})
    EXPECT_FALSE(permissions_of("publish").may_subscribe({filter, ""}, options)) << filter;
  EXPECT_FALSE(permissions_of("publish,watch:a").may_subscribe({"_INBOX.abc.*", ""}, options));
}

TEST(Permissions, NoSpellingReachesTheDaemonsOwnGroups) {
  const Permissions admin = permissions_of("admin");
  for (const std::string id : {"nats.1$canopy-daemon", "canopy.placementring"})
    for (std::size_t split = 1; split < id.size(); ++split)
      EXPECT_FALSE(admin.may_publish({id.substr(0, split), id.substr(split)})) << id << split;
  EXPECT_FALSE(admin.may_publish({"canopy.placement", ""}));
  for (const char* name : {"canopy.placement@shop", "canopy.placementring", "canopy.placement.eu",
                           "canopy.orders", "nats.requests", "x$canopy-daemon"})
    EXPECT_TRUE(admin.may_publish(GroupName::parse(name))) << name;
}

TEST(Permissions, AWorkersPatternMustLieWithinItsRight) {
  for (const auto protocol :
       {ClientProtocol::http, ClientProtocol::control, ClientProtocol::nats}) {
    const Permissions worker = permissions_of("watch,work:jobs.*", protocol);
    EXPECT_TRUE(worker.may_take_work({"jobs.*", ""}, true));
    EXPECT_FALSE(worker.may_take_work({"jobs.>", ""}, true));
  }
}

TEST(OwedReplies, AnsweredRequestsNeverPushOutAnOpenOne) {
  OwedReplies owed;
  owed.add("slow");
  for (std::size_t i = 0; i < 3 * OwedReplies::generation_size; ++i) {
    owed.add(std::to_string(i));
    ASSERT_TRUE(owed.remove(std::to_string(i)));
  }
  EXPECT_TRUE(owed.remove("slow"));
  EXPECT_FALSE(owed.remove("slow"));
}

TEST(OwedReplies, OnlyTheOldestAreForgotten) {
  constexpr std::size_t limit = OwedReplies::generation_size;
  for (const std::size_t count : {limit - 1, limit + 1, 10 * limit}) {
    OwedReplies owed;
    for (std::size_t i = 0; i < count; ++i) owed.add(std::to_string(i));
    EXPECT_EQ(owed.contains("0"), count <= 2 * limit);
    for (std::size_t i = count - std::min(count, limit); i < count; ++i)
      ASSERT_TRUE(owed.remove(std::to_string(i)));
  }
}

}  // namespace
}  // namespace canopy::clients
