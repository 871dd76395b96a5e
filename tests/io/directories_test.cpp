#include "io/directories.hpp"

#include <filesystem>

#include <gtest/gtest.h>

#include "support/scratch_directory.hpp"

namespace canopy::files {
namespace {

namespace fs = std::filesystem;

TEST(Directories, are_made_private_unless_they_are_shared) {
  const ScratchDirectory scratch;
  const std::string& root = scratch.path();
  const std::string path = root + "/parent/data/";
  EXPECT_EQ(sync_directory(path).value(), ENOENT);
  EXPECT_FALSE(make_private_directory(path));
  EXPECT_FALSE(sync_directory(path));
  EXPECT_EQ(fs::status(path).permissions(), fs::perms::owner_all);

  fs::permissions(path, fs::perms::all);
  EXPECT_FALSE(restrict_to_owner(path));
  EXPECT_EQ(fs::status(path).permissions(), fs::perms::owner_all);

  fs::permissions(path, fs::perms::all | fs::perms::sticky_bit);
  EXPECT_EQ(restrict_to_owner(path).value(), EPERM);
}

}  // namespace
}  // namespace canopy::files
