// The index against the definition of matching, and the table under reordered and lost updates.
#include "overlay/interest/table.hpp"

#include <gtest/gtest.h>

#include <canopy/pattern.hpp>

#include "base/random.hpp"

namespace canopy::interest {
namespace {

std::string random_name(Random& random, const std::vector<std::string>& segments) {
  std::string name;
  for (auto left = 1 + random.below(3); left > 0; --left)
    name += '.' + segments[random.below(segments.size())];
  return name.substr(1);
}

TEST(InterestIndex, FindsExactlyTheFiltersThatMatch) {
  Random random(1);
  Index index;
  std::map<std::uint64_t, Filter> filters;
  std::map<std::uint64_t, Entry> entries;
  for (std::uint64_t round = 1; round < 3000; ++round) {
    if (filters.size() > random.below(40)) {
      const auto victim =
          std::next(filters.begin(), static_cast<std::ptrdiff_t>(random.below(filters.size())));
      index.remove(entries.extract(victim->first).mapped());
      filters.erase(victim);
    }
    const std::string text =
        random_name(random, {"a", "b", "*"}) + (random.chance(0.3) ? ".>" : "");
    Filter& added =
        filters[round] = {.name = {text, random.chance(0.9) ? "c" : "other"},
                          .literal = random.chance(0.2),
                          .kind = random.chance(0.3) ? FilterKind::direct : FilterKind::tree,
                          .id = round};
    if (added.kind == FilterKind::direct) added.queue = random.chance(0.5) ? "q" : "r";
    if (added.kind == FilterKind::tree && random.chance(0.5)) added.kind = FilterKind::route;
    index.add(added, entries[round]);
    if (random.chance(0.9)) added.stage = FilterStage::active;
    index.replace(added, entries[round]);
    ASSERT_EQ(entries[round].describe().name, added.name);
    ASSERT_EQ(index.find(added.name, added.literal), &entries[round].targets());

    const std::string name = random_name(random, {"a", "b", "a", "b", "*", ">", ""});
    std::multiset<std::uint64_t> expected;
    for (const auto& [id, filter] : filters) {
      if (filter.is_active() && filter.name.creator == "c" &&
          (filter.literal ? filter.name.name == name : pattern_matches(filter.name.name, name)))
        expected.insert(id);
    }
    Matches matches;
    index.match("c", name, matches);
    std::multiset<std::uint64_t> found;
    for (const Targets* targets : matches) {
      for (const Entry* entry : targets->subscribers)
        if (!entry->is_route()) found.insert(entry->id);
      for (const Entry* entry : targets->routes) found.insert(entry->id);
      for (const Targets::Queue& queue : targets->queues())
        for (const Entry* entry : queue.members) found.insert(entry->id);
    }
    ASSERT_EQ(found, expected) << name;
  }
}

TEST(InterestTable, ConvergesAfterReorderedRepeatedAndLostUpdates) {
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    Random random(seed);
    PeerTable peers;
    const PeerRef owner = peers.intern({.id = Id::hash_of("owner"), .name = "owner"});
    const PeerRef reader = peers.intern({.id = Id::hash_of("reader"), .name = "reader"});
    Index source_index;
    Index copy_index;
    Table source(peers, owner, source_index);
    Table copy(peers, reader, copy_index);

    std::vector<pb::Update> in_flight;
    constexpr std::uint64_t versions = 40;
    for (std::uint64_t version = 1; version <= versions; ++version) {
      pb::Update update;
      update.set_previous(version - 1);
      update.set_version(version);
      update.set_from_empty(!source.has_entries(owner));
      if (random.chance(0.4))
        write_filter({.name = {"a.*", "c"}, .stage = FilterStage::active, .id = version},
                     *update.add_filters());
      update.add_removed(random.below(version));
      pb::Name& name = *update.add_names();
      name.set_hash(random.below(5));
      name.set_flags(static_cast<std::uint32_t>(random.below(2) * random.below(16)));
      source.apply(owner, update, {});
      in_flight.insert(in_flight.end(), version == versions ? 1 : random.below(3), update);
      while (!in_flight.empty() && (version == versions || random.chance(0.5))) {
        std::swap(in_flight[random.below(in_flight.size())], in_flight.back());
        copy.apply(owner, in_flight.back(), {});
        in_flight.pop_back();
      }
    }
    if (!copy.behind().empty()) {
      for (const pb::Update& page : source.pages_for(copy.versions(), {}))
        copy.apply(copy.owner_of(page), page, {});
    }

    SCOPED_TRACE(seed);
    ASSERT_TRUE(copy.behind().empty());
    for (std::uint64_t id = 0; id <= versions; ++id) {
      ASSERT_EQ(copy.contains(owner, id), source.contains(owner, id));
      ASSERT_EQ(copy.members_of(id), source.members_of(id));
      ASSERT_EQ(copy_index.find_name(id) == nullptr, source_index.find_name(id) == nullptr);
    }
    copy.age(0);
    EXPECT_EQ(copy_index.filters() + copy.names(), 0U);
  }
}

}  // namespace
}  // namespace canopy::interest
