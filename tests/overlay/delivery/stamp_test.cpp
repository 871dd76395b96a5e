#include "overlay/delivery/stamp.hpp"

#include <gtest/gtest.h>

namespace canopy::delivery {
namespace {

TEST(Stamp, AdmitsOnlyTheListedPeersAndTokens) {
  const Id listed = Id::hash_of("listed");
  const Id other = Id::hash_of("other");
  const PublicKey key{1, 2, 3};
  const std::string token_key(key.begin(), key.end());
  wire::GroupState group;
  group.access =
      std::make_shared<wire::AccessList>(wire::AccessList{.join = {false, {listed}, {key}}});
  const std::string bytes = Stamp::encode(group) + "content";
  const Stamp stamp = Stamp::parse(bytes).value();
  EXPECT_EQ(stamp.content, "content");
  EXPECT_TRUE(stamp.admits({{}, listed}));
  EXPECT_FALSE(stamp.admits({{}, other}));
  EXPECT_FALSE(stamp.admits({{.name = {}, .token_only = true}, listed}));
  EXPECT_TRUE(stamp.admits({{.name = {}, .token_key = token_key, .token_only = true}, other}));
  for (std::size_t size = 0; size < bytes.size() - stamp.content.size(); ++size)
    EXPECT_FALSE(Stamp::parse(std::string_view(bytes).substr(0, size)));
}

TEST(Stamp, OfAnEmptyListAdmitsNobody) {
  wire::GroupState group;
  EXPECT_TRUE(Stamp::parse(Stamp::encode(group))->admits({{}, Id()}));
  group.access = std::make_shared<wire::AccessList>(wire::AccessList{.join = {false}});
  EXPECT_FALSE(Stamp::parse(Stamp::encode(group))->admits({{}, Id()}));
}

TEST(Stamp, ComesOffInOnePassOnlyIfNoMessageDiffersFromTheFirst) {
  wire::GroupState group;
  const std::string open = Stamp::encode(group) + "content";
  group.access = std::make_shared<wire::AccessList>(wire::AccessList{.join = {false}});
  const std::string closed = Stamp::encode(group) + "content";
  const std::string withheld = open.substr(0, open.find("content"));
  const auto unstamp = [](const wire::NamedEntry& first, const wire::NamedEntry& second) {
    wire::BatchWriter named;
    first.append_to(named);
    second.append_to(named);
    const auto run = unstamp_run({}, named.finish(), {{}, Id()});
    return run ? std::string(wire::slice_batch(run->batch.body, 2, 1, 1).view()) : "general";
  };
  EXPECT_EQ(unstamp({7, "a", open}, {8, "a", open + "2"}), "content2");
  for (const wire::NamedEntry& second : {wire::NamedEntry{9, "a", open},
                                         {8, "b", open},
                                         {8, "a", closed},
                                         {8, "a", withheld},
                                         {8, "a", "content"}})
    EXPECT_EQ(unstamp({7, "a", open}, second), "general");
  EXPECT_EQ(unstamp({7, "a", closed}, {8, "a", closed}), "general");
}

}  // namespace
}  // namespace canopy::delivery
