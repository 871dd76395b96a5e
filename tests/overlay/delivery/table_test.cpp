// The index against the definition of matching, and the table under reordered and lost updates.
#include "overlay/interest/table.hpp"

#include <gtest/gtest.h>

#include <canopy/pattern.hpp>

#include "base/random.hpp"
#include "overlay/delivery/last_names.hpp"

namespace canopy::delivery {
namespace {

std::string random_name(Random& random, const std::vector<std::string>& segments) {
  std::string name;
  for (auto left = 1 + random.below(3); left > 0; --left)
    name += '.' + segments[random.below(segments.size())];
  return name.substr(1);
}

TEST(InterestIndex, FindsExactlyTheFiltersThatMatch) {
  Random random(1);
  interest::Index index;
  std::map<std::uint64_t, interest::Filter> filters;
  for (std::uint64_t round = 1; round < 3000; ++round) {
    if (filters.size() > random.below(40)) {
      const auto victim =
          std::next(filters.begin(), static_cast<std::ptrdiff_t>(random.below(filters.size())));
      index.remove(victim->second);
      filters.erase(victim);
    }
    const std::string text =
        random_name(random, {"a", "b", "*"}) + (random.chance(0.3) ? ".>" : "");
    index.add(filters[round] = {.name = {text, random.chance(0.9) ? "c" : "other"},
                                .literal = random.chance(0.2),
                                .id = round});

    const std::string name = random_name(random, {"a", "b", "a", "b", "*", ">", ""});
    std::multiset<std::uint64_t> expected;
    for (const auto& [id, filter] : filters) {
      if (filter.name.creator == "c" &&
          (filter.literal ? filter.name.name == name : pattern_matches(filter.name.name, name)))
        expected.insert(id);
    }
    interest::Matches matches;
    index.match("c", name, matches);
    std::multiset<std::uint64_t> found;
    for (const interest::Targets* targets : matches)
      for (const interest::Filter* filter : targets->filters) found.insert(filter->id);
    ASSERT_EQ(found, expected) << name;
  }
}

TEST(InterestTable, ConvergesAfterReorderedRepeatedAndLostUpdates) {
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    Random random(seed);
    PeerTable peers;
    const PeerRef owner = peers.intern({.id = Id::hash_of("owner"), .name = "owner"});
    const PeerRef reader = peers.intern({.id = Id::hash_of("reader"), .name = "reader"});
    interest::Index source_index;
    interest::Index copy_index;
    interest::Table source(peers, owner, source_index);
    interest::Table copy(peers, reader, copy_index);

    std::vector<interest::pb::Update> in_flight;
    constexpr std::uint64_t versions = 40;
    for (std::uint64_t version = 1; version <= versions; ++version) {
      interest::pb::Update update;
      update.set_previous(version - 1);
      update.set_version(version);
      update.set_from_empty(!source.has_entries(owner));
      if (random.chance(0.4))
        interest::write_filter({.name = {"a.*", "c"}, .active = true, .id = version},
                               *update.add_filters());
      update.add_removed(random.below(version));
      interest::pb::Name& name = *update.add_names();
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
      for (const interest::pb::Update& page : source.pages_for(copy.versions(), {}))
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

TEST(LastNames, KeepsAQuietNameBesideBusyOnesUntilNewNamesFillIt) {
  LastNames last(64 << 10);
  const auto text_of = [&](std::uint64_t hash) {
    const auto message = LastNames::decode(Buffer::copy_of(last.find(hash)));
    return message ? std::string(message->body.view()) : "none";
  };
  last.record(0, {}, "quiet");
  for (std::uint64_t round = 0; round < 10'000; ++round)
    last.record(1 + round % 10, {}, std::string(round % 97, 'x') + std::to_string(round));
  EXPECT_EQ(text_of(0), "quiet");
  EXPECT_TRUE(text_of(10).ends_with("x9999"));
  last.record(10, {}, std::string(1 << 20, 'x'));
  EXPECT_EQ(text_of(10), "none");  // rather than an earlier message
  for (std::uint64_t hash = 100; hash < 10'000; ++hash) last.record(hash, {}, "new");
  EXPECT_EQ(text_of(0), "none");
  EXPECT_EQ(text_of(9999), "new");
}

}  // namespace
}  // namespace canopy::delivery
