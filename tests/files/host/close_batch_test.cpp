#include "files/host/close_batch.hpp"

#include <algorithm>
#include <vector>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

namespace canopy::files {
namespace {

TEST(CloseBatch, ClosesItsOwnDescriptorsAndNoneBetweenThem) {
  std::vector<int> given;
  std::vector<int> others;
  for (int i = 0; i < 60; ++i)
    (i % 5 == 1 || i % 7 == 0 ? others : given).push_back(::open("/", O_RDONLY | O_CLOEXEC));
  const auto is_open = [](int descriptor) { return ::fcntl(descriptor, F_GETFD) >= 0; };
  {
    CloseBatch batch;
    batch.add(-1);
    std::for_each(given.rbegin(), given.rend(), [&](int descriptor) { batch.add(descriptor); });
    EXPECT_EQ(std::ranges::count_if(given, is_open), std::ssize(given) - int{CloseBatch::size_max});
  }
  EXPECT_TRUE(std::ranges::none_of(given, is_open));
  for (const int descriptor : others) EXPECT_EQ(::close(descriptor), 0);
}

}  // namespace
}  // namespace canopy::files
