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
  State state = State::current;
  std::string name = "orders.eu";
};

constexpr std::uint32_t joined = flag::known | flag::member;
constexpr std::uint32_t waived = joined | flag::uncounted | flag::waived;

TEST(PathChoice, GivesEachKindOfNameItsPathAndReason) {
  using enum Path;
  using enum RouteState;
  const PathCase cases[] = {
      {"nothing is known", group, needs_positions},
      {.what = "only a pattern", .path = filters, .reason = unknown, .has_pattern = true},
      {.what = "a pattern and a member",
       .path = both,
       .reason = needs_positions,
       .flags = joined,
       .has_pattern = true},
      {"only routes", filters, direct, 3, waived},
      {"the root has not waived its copies", both, mixed, 3, joined | flag::uncounted},
      {"a member needs positions", both, mixed, 3, joined | flag::waived},
      {"the most routes", filters, direct, route_peers_max, waived},
      {"one route more", both, too_many_members, route_peers_max + 1, waived},
      {"a created group", created_group, created, 3, waived | flag::created},
      {.what = "routes are forbidden",
       .path = both,
       .reason = disabled,
       .routes = 3,
       .flags = waived,
       .uses_routes = false},
      {.what = "members are counted",
       .path = both,
       .reason = mixed,
       .routes = 3,
       .flags = waived,
       .counts_members = true},
      {.what = "roots check every name",
       .path = group,
       .reason = needs_positions,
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
    interest::Matches matches;
    index.match("c", one.name, matches);
    const Way way = choose_path(index, "c", one.name, matches, one.counts_members,
                                MonoTime(std::chrono::hours(1)));
    EXPECT_EQ(way.path, one.path);
    EXPECT_EQ(way.reason, one.reason);
    EXPECT_EQ(way.routed, one.reason == direct || one.reason == mixed);
    EXPECT_EQ(way.skips_group(), one.reason == unknown);
    EXPECT_EQ(way.bypassed_root == PeerRef(7), one.reason == direct);
  }
}

}  // namespace
}  // namespace canopy::delivery
