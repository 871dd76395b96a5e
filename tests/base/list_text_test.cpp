#include "base/list_text.hpp"

#include <gtest/gtest.h>

namespace canopy {
namespace {

TEST(ListText, ACommaSeparatesWhereAPrincipalFollows) {
  using Entries = std::vector<std::string_view>;
  EXPECT_EQ(split_principals("peer:a,peer:b, id:1,key:2"),
            (Entries{"peer:a", "peer:b", "id:1", "key:2"}));
  EXPECT_EQ(split_principals("token:a,b,peer:c,anyone2,"),
            (Entries{"token:a,b", "peer:c,anyone2,"}));
  EXPECT_EQ(split_principals(""), Entries{""});
}

TEST(ListText, OddPeerNamesGetAWarning) {
  for (const char* list :
       {"peer:a peer:b", "peer:a;peer:b", "peer: a", "peer:a ,peer:b", "peer:a,b", "peer:a,",
        "peer:a key:1", "peer:a+peer:b", "peer:a,peer:b "})
    EXPECT_NE(principals_warning(list), "") << list;
  for (const char* list : {"peer:a, peer:b", "peer:rack 1", "peer:madrid:1", "token:a,b", "anyone"})
    EXPECT_EQ(principals_warning(list), "") << list;
}

TEST(ListText, SeveralPairsInOneValueGetAWarning) {
  for (const char* pair : {"a=1,b=2", "a=1, b:Number=2"}) EXPECT_NE(pair_warning(pair), "") << pair;
  for (const char* pair : {"a=1,2", "a=,", "a=text/plain; charset=utf-8", R"(a={"b":"1,c=2"})"})
    EXPECT_EQ(pair_warning(pair), "") << pair;
}

}  // namespace
}  // namespace canopy
