#include <gtest/gtest.h>

#include "files/assembly.hpp"
#include "files/listing_invariants.hpp"
#include "files/memory_disk.hpp"
#include "files/parcels.hpp"
#include "files/signed_manifest.hpp"
#include "files/simulated_ring.hpp"
#include "support/seeds.hpp"

namespace canopy::files {
namespace {

std::string listed(std::uint32_t depth, const std::string& name, int kind = ListedEntry::REGULAR,
                   const std::string& target = {}, std::uint32_t mode = 0644) {
  ListedEntry entry;
  entry.set_depth(depth);
  entry.set_name(name);
  entry.set_kind(static_cast<ListedEntry::Kind>(kind));
  entry.set_target(target);
  entry.set_mode(mode);
  entry.set_size(kind == ListedEntry::REGULAR ? 512 * name.size() : 0);
  std::string encoded;
  Listing::append(encoded, entry);
  return encoded;
}

TEST(FileListing, RefusesWhatCouldReachOutside) {
  const std::string folder = listed(0, "d", ListedEntry::DIRECTORY);
  const auto link = [&](const char* to) { return folder + listed(1, "l", ListedEntry::LINK, to); };
  EXPECT_EQ(Listing::parse(link("../e/f"), 1024).path(1), "d/l");
  for (const std::string& encoded :
       {listed(0, ".."), listed(0, "../x"), listed(0, "/x"), listed(0, ""), listed(0, state_folder),
        listed(0, {"a\0b", 3}), listed(0, "device", 7), listed(0, "x", 0, "", 04755),
        listed(1, "x"), folder + folder, link("/x"), link("../.."), link("other/.."),
        link("../.canopy-files"), link(".") + listed(2, "below"), std::string()})
    EXPECT_THROW(Listing::parse(encoded, 1024), FileError) << encoded;
}

TEST(FileListing, WhateverIsAcceptedIsSafe) {
  const std::array<std::string, 8> parts{"a", "bb", "ccc", "d", "..", ".", "", "e/.."};
  std::uint64_t accepted = 0;
  const std::uint64_t runs = 100 * seeds_or(2000);
  for (std::uint64_t seed = 0; seed < runs; ++seed) {
    Random random(seed);
    const auto part = [&] { return parts.at(random.below(random.chance(0.5) ? 4 : 8)); };
    std::string encoded = listed(0, "a", ListedEntry::DIRECTORY);
    for (auto left = 1 + random.below(4); left > 0; --left)
      encoded +=
          listed(random.below(3), part(), static_cast<int>(random.below(3)), part() + '/' + part());
    if (random.chance(0.3))
      encoded[random.below(encoded.size())] = static_cast<char>(random.next());
    try {
      ASSERT_TRUE(is_safe(Listing::parse(encoded, 1024))) << seed;
      ++accepted;
    } catch (const FileError& error) {
      ASSERT_STRNE(error.what(), "");
    }
  }
  EXPECT_GT(accepted, runs / 20);
}

TEST(FileManifest, OnlyTheSendersPagesAndBlocksAreStored) {
  for (std::uint64_t seed = 0; seed < seeds_or(200); ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    MemorySource source({{"a", noise(random, random.below(90'000))}, {"b", noise(random, seed)}});
    const SignedManifest sent(source);
    SimulatedRing ring(seed);
    SimulatedProcess process(ring, "host");
    int complaints = 0;
    Assembly assembly(process, sent.offer,
                      [&](const Problem& problem) { complaints += problem ? 1 : 0; });
    const auto is_accepted = [&](const Parcel& parcel) {
      bool done = false;
      complaints = 0;
      assembly.take(encrypt(process, sent.offer.secret(), parcel),
                    [&](const Parcel*) { done = true; });
      return ring.run_until([&] { return done; }) && complaints == 0;
    };
    const auto damaged_then_whole = [&](Parcel& parcel, std::string& bytes) {
      char& byte = bytes[random.below(bytes.size())];
      byte ^= 1;
      EXPECT_FALSE(is_accepted(parcel));
      EXPECT_FALSE(assembly.has_all());
      byte ^= 1;
      EXPECT_TRUE(is_accepted(parcel));
    };
    for (std::uint64_t index = 0; index < sent.manifest->pages(); ++index) {
      Parcel parcel;
      Piece& page = *parcel.add_pages() = sent.manifest->page(index);
      damaged_then_whole(parcel, *(seed % 2 == 0 ? page.mutable_data() : page.mutable_signature()));
    }
    MemoryDestination disk;
    const auto staging = disk.stage({assembly.manifest()});
    staging->prepare();
    assembly.attach(staging);
    for (std::uint64_t block = sent.offer.blocks(); block-- > 0;) {
      Parcel parcel;
      parcel.add_blocks()->set_index(block);
      parcel.mutable_blocks(0)->set_data(sent.blocks[block]);
      damaged_then_whole(parcel, *parcel.mutable_blocks(0)->mutable_data());
    }
    assembly.check_some();
    ASSERT_TRUE(ring.run_until([&] { return assembly.is_finished(); }));
    staging->install({});
    ASSERT_TRUE(disk.installed == source.set);
  }
}

TEST(FileManifest, AParcelsSignatureCoversItsPagesWithTheirOrderAndSignatures) {
  MemorySource source(FileSet{{"a", std::string(100'000, 'a')}});
  const SignedManifest sent(source);
  Parcel whole;
  for (std::uint64_t i = 0; i < sent.manifest->pages(); ++i)
    *whole.add_pages() = sent.manifest->page(i);
  sent.manifest->sign_pages(whole);
  ASSERT_EQ(whole.pages_signature().size(), sizeof(Signature));
  const auto pages_taken = [&](const std::function<void(Parcel&)>& change) {
    Parcel parcel = whole;
    change(parcel);
    Manifest received(sent.offer);
    const bool is_accepted = received.add_all(parcel);
    EXPECT_EQ(is_accepted, received.complete());
    return received.pages();
  };
  EXPECT_EQ(pages_taken([](Parcel&) {}), 4U);
  EXPECT_EQ(pages_taken([](Parcel& p) { p.clear_pages_signature(); }), 4U);
  EXPECT_EQ(pages_taken([](Parcel& p) { p.mutable_pages(2)->mutable_data()->at(5) ^= 1; }), 2U);
  EXPECT_EQ(pages_taken([](Parcel& p) { p.mutable_pages(2)->mutable_signature()->at(5) ^= 1; }),
            2U);
  const auto renumber = [](Parcel& parcel) {
    parcel.mutable_pages(1)->set_index(2);
    parcel.mutable_pages(2)->set_index(1);
  };
  EXPECT_EQ(pages_taken(renumber), 1U);
}

TEST(FileManifest, MustHaveTheAnnouncedSize) {
  MemorySource source(FileSet{{"a", "larger than announced"}});
  SignedManifest sent(source);
  sent.offer.set_bytes(1);
  EXPECT_THROW(Manifest(sent.offer).add(sent.manifest->page(0)), FileError);
}

}  // namespace
}  // namespace canopy::files
