#include "storage/queue/api/md5_batch.hpp"

#include <string>

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::queue {
namespace {

TEST(Md5Batch, AgreesWithOpenSslForAnyCountAndLength) {
  Md5 md5;
  Random random(1);
  std::string bytes(100'000, 'x');
  for (char& byte : bytes) byte = static_cast<char>(random.next());
  for (std::size_t round = 0; round < 1000; ++round) {
    std::vector<std::string_view> texts(round % 27);
    const std::size_t size_max = round % 100 == 0 ? bytes.size() : 200;
    for (std::string_view& text : texts)
      text = std::string_view(bytes).substr(random.below(1000), random.below(size_max));
    const std::vector<Md5Digest> digests = md5_of_each(texts, md5);
    ASSERT_EQ(digests.size(), texts.size());
    for (std::size_t i = 0; i < texts.size(); ++i)
      ASSERT_EQ(digests[i], md5.of(texts[i])) << "round " << round << ", text " << i;
  }
}

}  // namespace
}  // namespace canopy::queue
