#include "files/host/disk.hpp"

#include <filesystem>
#include <fstream>

#include <gtest/gtest.h>
#include <unistd.h>

#include "files/signed_manifest.hpp"
#include "support/scratch_directory.hpp"

namespace canopy::files {
namespace {

namespace fs = std::filesystem;

struct FileDisk : testing::Test {
  void put(const std::string& path, const std::string& data) const {
    fs::create_directories((root / path).parent_path());
    std::ofstream(root / path) << data;
  }
  std::string get(const std::string& path) const {
    std::ifstream file(root / path);
    return {std::istreambuf_iterator<char>(file), {}};
  }
  // Stages all of "tree", and returns the number of blocks that had to be written.
  std::size_t stage() {
    const auto source = open_source({.paths = {root / "tree"}});
    const SignedManifest sent(*source);
    staging = destination->stage({sent.manifest});
    staging->prepare();
    std::set<std::uint64_t> found;
    staging->check(0, sent.offer.blocks(), [&](std::uint64_t block) { found.insert(block); });
    for (std::uint64_t block = 0; block < sent.offer.blocks(); ++block)
      if (!found.contains(block)) staging->write({{{block, sent.blocks[block]}}});
    return sent.offer.blocks() - found.size();
  }
  void install_and_discard() const {
    Receipt receipt;
    receipt.mutable_offer()->set_discards_changes(true);
    staging->install(receipt);
  }

  const ScratchDirectory scratch;
  const fs::path root = scratch.path();
  const std::shared_ptr<Destination> destination = open_destination({.into = root / "into"}, {});
  std::shared_ptr<Staging> staging;
};

TEST_F(FileDisk, AnotherVersionReusesPartialFilesAndLeavesNothingOfTheRest) {
  put("tree/grows", std::string(2048, 'g'));
  put("tree/shrinks", "long");
  put("tree/turns/into a file", "x");
  put("tree/vanishes", "x");
  EXPECT_EQ(stage(), 5U);
  EXPECT_FALSE(fs::exists(root / "into/tree"));
  fs::remove_all(root / "tree");
  put("tree/grows", std::string(3000, 'g'));
  put("tree/shrinks", "lo");
  put("tree/turns", "file");
  EXPECT_EQ(stage(), 3U);
  staging->install({});
  for (const std::string name : {"tree/grows", "tree/shrinks", "tree/turns"})
    EXPECT_EQ(get("into/" + name), get(name));
  EXPECT_FALSE(fs::exists(root / "into/tree/vanishes"));
}

TEST_F(FileDisk, OnlyTheDirectoriesAboveAChangeAreStaged) {
  for (const std::string side : {"tree/", "into/tree/"}) {
    put(side + "a/b/file", side.substr(0, 4));
    put(side + "unchanged/file", "same");
    fs::create_directories(root / side / "deleted/meanwhile");
  }
  fs::permissions(root / "tree/unchanged", fs::perms::owner_all);
  EXPECT_EQ(stage(), 1U);
  for (const auto& staged : fs::recursive_directory_iterator(root / "into" / state_folder))
    EXPECT_NE(staged.path().filename(), "unchanged");
  EXPECT_EQ(stage(), 0U);
  fs::remove_all(root / "into/tree/deleted");
  install_and_discard();
  EXPECT_EQ(get("into/tree/a/b/file"), "tree");
  EXPECT_EQ(fs::status(root / "into/tree/unchanged").permissions(), fs::perms::owner_all);
  EXPECT_TRUE(fs::is_directory(root / "into/tree/deleted/meanwhile"));
}

TEST_F(FileDisk, ALongReceiptHoldsEveryPage) {
  put("tree/file", std::string(3'000'000, 'x'));
  stage();
  staging->install({});
  const SignedManifest sent(*open_source({.paths = {root / "tree"}}));
  Manifest restored(sent.offer);
  const Receipt receipt = destination->receipts().at(0);
  for (const Piece& page : receipt.pages()) EXPECT_TRUE(restored.add(page));
  EXPECT_EQ(restored.content_hash(), sent.offer.content_hash());
}

TEST_F(FileDisk, ExistingLinksAreReplacedAndNotWrittenThrough) {
  put("outside", "old");
  put("into/tree/own", "stays");
  fs::create_symlink(root / "outside", root / "into/tree/soft");
  fs::create_hard_link(root / "outside", root / "into/tree/hard");
  put("tree/soft", "new");
  put("tree/hard", "new");
  stage();
  install_and_discard();
  EXPECT_EQ(get("outside"), "old");
  EXPECT_EQ(get("into/tree/soft") + get("into/tree/hard") + get("into/tree/own"), "newnewstays");
}

TEST_F(FileDisk, ALinkThatAppearsDuringTheTransferIsNotFollowed) {
  put("tree/file", "new");
  put("outside/file", "old");
  stage();
  fs::create_symlink(root / "outside", root / "into/tree");
  EXPECT_THROW(staging->install({}), FileError);
  EXPECT_EQ(get("outside/file"), "old");
}

TEST_F(FileDisk, ANewLinkMayNotLeaveThroughAnExistingOne) {
  put("tree/file", "x");
  fs::create_symlink(root, root / "into/door");
  fs::create_symlink("../door/x", root / "tree/link");
  EXPECT_THROW(stage(), FileError);
}

TEST_F(FileDisk, AFileThatTheHostChangesAfterItWasReadStays) {
  put("tree/file", "one");
  stage();
  staging->install({});
  put("tree/file", "two");
  stage();
  put("draft", "own");
  fs::rename(root / "draft", root / "into/tree/file");
  EXPECT_TRUE(staging->install({}).may_differ);
  EXPECT_EQ(get("into/tree/file"), "own");
}

TEST_F(FileDisk, AThoroughComparisonFindsAChangedMode) {
  put("tree/program", "x");
  fs::permissions(root / "tree/program", fs::perms::owner_all);
  stage();
  staging->install({});
  const SignedManifest sent(*open_source({.paths = {root / "tree"}}));
  EXPECT_EQ(destination->compare(*sent.manifest, {}, true).text, "");
  fs::permissions(root / "into/tree/program", fs::perms::owner_exec, fs::perm_options::remove);
  EXPECT_NE(destination->compare(*sent.manifest, {}, true).text, "");
}

TEST_F(FileDisk, AnIdenticalFileThatChangesBeforeTheEndIsAnError) {
  put("tree/file", "same");
  put("into/tree/file", "same");
  EXPECT_EQ(stage(), 0U);
  put("into/tree/file", "edited");
  EXPECT_THROW(staging->install({}), FileError);
}

}  // namespace
}  // namespace canopy::files
