#include "files/catalog.hpp"

#include <gtest/gtest.h>

#include "files/memory_disk.hpp"
#include "support/seeds.hpp"

namespace canopy::files {
namespace {

Offer delivered_offer(Random& random, std::uint64_t order, const Names& names) {
  FileSet set;
  for (const std::string& name : names) set[name];
  Offer offer;
  offer.set_public_key(noise(random, 32));
  offer.set_secret(noise(random, 32));
  offer.set_content_hash(noise(random, 32));
  offer.set_names_hash(Listing::parse(MemorySource(set).scan(), 1024).names_hash());
  offer.set_block_bytes(1024);
  offer.set_listing_bytes(1);
  offer.set_order(order);
  offer.set_stage(Offer::DELIVERED);
  set_name_tags(offer, names);
  return offer;
}

TEST(FileCatalog, ListsTheLatestTransferOfEveryNameWhateverTheOrderOfArrival) {
  for (std::uint64_t seed = 1; seed <= seeds_or(20); ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    std::map<std::string, std::uint64_t> latest;
    std::multimap<std::uint64_t, Offer> shuffled;
    for (std::uint64_t order = 1; order <= 120; ++order) {
      Names names;
      for (auto count = random.chance(0.01) ? 900 : 1 + random.below(3); count != 0; --count)
        names.insert(std::to_string(random.below(count > 3 ? 9000 : 80)));
      Offer offer = delivered_offer(random, order, names);
      if (random.chance(0.2)) offer.set_stage(Offer::ABORTED);
      for (const std::string& name : stands(offer) ? names : Names()) latest[name] = order;
      shuffled.emplace(random.next(), offer);
    }
    Catalog first;
    for (const auto& [place, offer] : shuffled) first.merge(offer);
    Catalog second;
    EXPECT_FALSE(first.knows_more_than(second.read(first.announcement({}))));
    std::set<std::uint64_t> needed;
    for (const auto& [name, order] : latest) {
      ASSERT_NE(second.latest(tag_of(name)), nullptr);
      EXPECT_EQ(second.latest(tag_of(name))->order(), order);
      needed.insert(order);
    }
    for (const Offer& offer : all_versions(second))
      EXPECT_EQ(second.is_needed(offer), needed.contains(offer.order()));
  }
}

TEST(FileCatalog, ReadsAStoredCatalogWhoseListContinuesInASecondField) {
  Random random(1);
  const Offer large = delivered_offer(random, 3, {"a", "b"});
  Announcement stored;
  *stored.add_more_offers() = *stored.add_offers() = large;
  stored.mutable_offers(0)->clear_name_tags();
  *stored.add_more_offers() = delivered_offer(random, 2, {"c"});
  stored.set_omitted_order(2);
  stored.set_dropped_order(1);
  stored.set_knows_more(true);
  Catalog catalog;
  catalog.read("canopy-files 1\n" + stored.SerializeAsString());
  Catalog next;
  EXPECT_EQ(next.read(catalog.announcement({})).offers_size(), 2);
  for (const char* name : {"a", "b", "c"}) EXPECT_NE(next.latest(tag_of(name)), nullptr) << name;
  EXPECT_EQ(next.dropped_order(), 1U);
}

TEST(FileCatalog, StoredHotfixesAreKnownByTheirFewerFiles) {
  Random random(1);
  std::vector<Offer> versions;
  for (const auto& [files, partial] :
       {std::pair(10, false), {11, false}, {1, true}, {1, true}, {10, false}, {9, true}}) {
    versions.insert(versions.begin(), delivered_offer(random, versions.size() + 1, {"app"}))
        ->set_files(files);
    EXPECT_EQ(is_partial(versions, versions.front()), partial) << versions.size();
  }
}

TEST(FileCatalog, WithdrawnNamesGiveWayBeforeAnOlderLiveOne) {
  Random random(1);
  std::vector<Offer> offers{delivered_offer(random, 1, {"app"})};
  for (std::uint64_t order = 2; order < offers_max + 9; ++order)
    offers.emplace_back(delivered_offer(random, order, {std::to_string(order)}))
        .set_stage(Offer::WITHDRAWN);
  Catalog catalog;
  catalog.merge(offers);
  EXPECT_TRUE(catalog.trim(SIZE_MAX).empty());
  EXPECT_EQ(catalog.offers().size(), offers_max);
  EXPECT_TRUE(catalog.trim(4096).empty());
  EXPECT_LE(catalog.announcement({}).size(), 4096U);
  EXPECT_NE(catalog.latest(tag_of("app")), nullptr);
  EXPECT_EQ(catalog.dropped_order(), 0U);
}

}  // namespace
}  // namespace canopy::files
