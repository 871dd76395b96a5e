#include "files/host/kept_versions.hpp"

#include <gtest/gtest.h>

#include "files/host/block_search.hpp"
#include "files/memory_disk.hpp"
#include "files/signed_manifest.hpp"
#include "support/scratch_directory.hpp"

namespace canopy::files {
namespace {

struct KeptFiles : testing::Test {
  static SignedManifest manifest_of(const FileSet& files) {
    MemorySource source(files);
    return SignedManifest(source);
  }

  const ScratchDirectory scratch;
  Workspace workspace{scratch.path(), "group", {}};
};

TEST_F(KeptFiles, ALongManifestIsReadInPartsAndATruncatedOneIsRefused) {
  FileSet files{{"empty", ""}, {"large", std::string(5000, 'x')}};
  for (int i = 0; i < 3000; ++i)
    files[std::string(200, 'n') + std::to_string(i)] = std::to_string(i);
  const SignedManifest sent = manifest_of(files);
  workspace.kept.add_version(sent.offer, *sent.manifest);
  std::size_t entry = 1;
  workspace.kept.for_each_file(sent.offer, [&](std::string_view hashes) {
    EXPECT_EQ(view_of(sha256(hashes)), sent.manifest->file_hash(entry++));
  });
  EXPECT_EQ(entry, files.size());
  std::filesystem::resize_file(workspace.kept.open_manifest(sent.offer.content_hash()).path(),
                               sent.manifest->bytes().size() - 1);
  EXPECT_THROW(workspace.kept.for_each_file(sent.offer, [](std::string_view) {}), FileError);
}

TEST_F(KeptFiles, SupplyTheirBlocksUnlessTheyAreDamaged) {
  const std::string large = std::string(1024, 'x') + std::string(1024, 'y') + "end";
  const FileSet files{{"a", "damaged"}, {"b", large}, {"c", "small"}};
  const SignedManifest old = manifest_of(files);
  const auto copy = [&](std::size_t entry, const OpenFile& kept) {
    kept.write(0, entry == 0 ? "DAMAGED" : files.at(old.manifest->listing().path(entry)));
    return true;
  };
  workspace.kept.add_files(*old.manifest, copy, false);
  workspace.kept.add_version(old.offer, *old.manifest);
  const SignedManifest sent =
      manifest_of({{"a", "damaged"}, {"b", "small"}, {"c", large.substr(1024)}});
  const StagingRequest request{sent.manifest};
  BlockIndex index(workspace, request);
  BlockIndex::Readers readers;
  std::string data;
  EXPECT_FALSE(index.find(0, data, readers));
  for (std::uint64_t block = 1; block < sent.blocks.size(); ++block) {
    EXPECT_TRUE(index.find(block, data, readers));
    EXPECT_EQ(data, sent.blocks[block]);
  }
  EXPECT_EQ(workspace.kept.open_files().value_or(OpenFile()).list().size(), 2U);
}

}  // namespace
}  // namespace canopy::files
