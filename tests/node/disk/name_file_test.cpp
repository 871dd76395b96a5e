#include "node/disk/name_file.hpp"

#include <filesystem>

#include <gtest/gtest.h>

#include <canopy/options.hpp>

#include "support/scratch_directory.hpp"

namespace canopy::node {
namespace {

class NameFileTest : public testing::Test {
 protected:
  using Chunks = std::vector<std::string>;

  bool read() {
    chunks.clear();
    return file.read([this](std::string_view chunk) { chunks.emplace_back(chunk); });
  }

  const ScratchDirectory scratch;
  const std::string directory = scratch.path();
  const NameFile file{directory};
  Chunks chunks;
};

TEST_F(NameFileTest, AppendsAndReplaces) {
  EXPECT_TRUE(read());
  ASSERT_FALSE(file.write({"one"}, false));
  ASSERT_FALSE(file.write({"two", "three"}, false));
  ASSERT_FALSE(file.sync());
  EXPECT_TRUE(read());
  EXPECT_EQ(chunks, (Chunks{"one", "two", "three"}));
  ASSERT_FALSE(file.write({"all"}, true));
  EXPECT_TRUE(read());
  EXPECT_EQ(chunks, Chunks{"all"});
}

TEST_F(NameFileTest, KeepsTheChunksBeforeATornEnd) {
  ASSERT_FALSE(file.write({"one"}, false));
  const std::string path = directory + "/names.log";
  const std::uintmax_t intact = std::filesystem::file_size(path);
  ASSERT_FALSE(file.write({"two"}, false));
  for (std::uintmax_t size = std::filesystem::file_size(path) - 1; size > intact; --size) {
    std::filesystem::resize_file(path, size);
    EXPECT_FALSE(read());
    EXPECT_EQ(chunks, Chunks{"one"});
  }
}

TEST_F(NameFileTest, AFileThatCannotBeReadIsNotTakenForADamagedOne) {
  const std::string path = directory + "/names.log";
  std::filesystem::create_symlink(path, path);  // It cannot be opened, even by root.
  EXPECT_THROW(read(), StartError);
  std::filesystem::remove(path);
  std::filesystem::create_directory(path);  // It can be opened, but not read.
  EXPECT_THROW(read(), StartError);
}

}  // namespace
}  // namespace canopy::node
