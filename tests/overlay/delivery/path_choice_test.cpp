#include "overlay/delivery/path_choice.hpp"

#include <deque>

#include <gtest/gtest.h>

namespace canopy::delivery {
namespace {

namespace flag = interest::name_flag;
using State = interest::Index::State;

struct PathCase {
  const char* what;
  Path path;
  RouteState reason;
  std::size_t routes = 0;   // of the name itself
  std::uint32_t flags = 0;  // of the name; 0 if the table lacks it
  bool has_pattern = false;
  bool uses_routes = true;
  bool counts_members = false;
  bool lists_members = true;
  State state = State::current;
  std::string name = "orders.eu";
};

constexpr std::uint32_t joined = flag::known | flag::member;
constexpr std::uint32_t routed = joined | flag::routed;

TEST(PathChoice, GivesEachKindOfNameItsPathAndReason) {
  using enum Path;
  using enum RouteState;
  const PathCase cases[] = {
      {"nothing is known", group, none},
      {.what = "only a pattern", .path = filters, .reason = unknown, .has_pattern = true},
      {.what = "a pattern and a member",
       .path = both,
       .reason = none,
       .flags = joined,
       .has_pattern = true},
      {"only routes", filters, direct, 3, routed},
      {.what = "the table may lack members",
       .path = both,
       .reason = direct,
       .routes = 3,
       .flags = routed,
       .lists_members = false},
      {"a member is native", both, direct, 3, joined},
      {"a native member may resume", both, direct, 3, routed | flag::awaited},
      {"the most routes", filters, direct, route_peers_max, routed},
      {"one route more", both, too_many_members, route_peers_max + 1, routed},
      {"a created group", created_group, created, 3, routed | flag::created},
      {.what = "routes are forbidden",
       .path = both,
       .reason = disabled,
       .routes = 3,
       .flags = routed,
       .uses_routes = false},
      {.what = "members are counted",
       .path = both,
       .reason = direct,
       .routes = 3,
       .flags = routed,
       .counts_members = true},
      {.what = "roots check every name",
       .path = group,
       .reason = none,
       .has_pattern = true,
       .state = State::guarded},
      {.what = "an inbox", .path = filters, .reason = unknown, .name = "_INBOX.a"},
      {.what = "a long name", .path = filters, .reason = unknown, .name = std::string(256, 'x')}};
  for (const PathCase& one : cases) {
    SCOPED_TRACE(one.what);
    std::deque<interest::Entry> entries;
    interest::Index index;
    index.set_state(one.state);
    index.set_uses_routes(one.uses_routes);
    for (std::size_t id = 1; id <= one.routes; ++id)
      index.add({.name = {one.name, "c"},
                 .literal = true,
                 .kind = interest::FilterKind::route,
                 .stage = interest::FilterStage::active,
                 .id = id},
                entries.emplace_back());
    if (one.has_pattern)
      index.add({.name = {"orders.*", "c"}, .stage = interest::FilterStage::active},
                entries.emplace_back());
    if (one.flags != 0) {
      index.change_name(interest::hash_name("c", one.name), 0, one.flags, {});
      index.set_root(interest::hash_name("c", one.name), PeerRef(7));
    }
    if (one.routes != 0 && one.lists_members)
      index.change_listing_routes(interest::hash_name("c", one.name), 1, {});
    interest::Matches matches;
    index.match("c", one.name, matches);
    const Way way = choose_path(index, "c", one.name, matches, one.counts_members);
    EXPECT_EQ(way.path, one.path);
    EXPECT_EQ(way.reason, one.reason);
    EXPECT_EQ(way.routed, one.reason == direct);
    EXPECT_EQ(way.skips_group(), one.reason == unknown);
    EXPECT_EQ(way.bypassed_root == PeerRef(7), one.reason == direct && one.path == filters);
  }
}

}  // namespace
}  // namespace canopy::delivery
