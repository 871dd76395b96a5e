// Cutting multicasts into chunks, and putting them together again.
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "overlay/scribe/plan/chunk_store.hpp"
#include "overlay/scribe/plan/chunker.hpp"
#include "support/batches.hpp"
#include "support/seeds.hpp"

namespace canopy::scribe {
namespace {

wire::Multicast multicast_of(std::uint32_t count, std::size_t width) {
  wire::Multicast message;
  message.id.sequence = message.sequence = 5000;
  message.count = count;
  message.body = numbered_batch(0, count, width).body;
  return message;
}

TEST(Chunks, GiveTheMessageBackInAnyOrderAndWithDuplicates) {
  for (std::uint64_t seed = 1; seed <= seeds_or(500); ++seed) {
    Random random(seed);
    std::size_t node_bytes = 0;
    ChunkStore store(node_bytes);
    Chunker chunker(7, static_cast<std::uint32_t>(1 + random.below(5)));
    for (int i = 0; i < 5; ++i) {
      wire::Multicast message =
          multicast_of(static_cast<std::uint32_t>(1 + random.below(20)), random.below(3000));
      std::vector<wire::Chunk> chunks = chunker.cut(message, 1 + random.below(9000));
      ASSERT_EQ(chunks.size(), message.chunks.count);
      while (!chunks.empty()) {
        ASSERT_FALSE(store.assemble(message.chunks.first, SIZE_MAX, {}));
        std::swap(chunks[random.below(chunks.size())], chunks.back());
        if (seed % 2 == 0) chunks.back().body = Buffer::copy_of(chunks.back().body.view());
        ASSERT_TRUE(store.add(chunks.back(), {}));
        ASSERT_FALSE(store.add(chunks.back(), {}));
        chunks.pop_back();
      }
      const auto whole = store.assemble(message.chunks.first, SIZE_MAX, {});
      ASSERT_TRUE(whole && whole->body == message.body && whole->count == message.count)
          << "seed " << seed;
      ASSERT_EQ(store.first_missing(1), chunker.next_number());
    }
    store.keep_newest(0);
    ASSERT_EQ(node_bytes, 0U);
    ASSERT_EQ(store.floor(), chunker.next_number());
  }
}

TEST(Chunks, ABodyThatIsTooLargeOrNoBatchIsRefused) {
  std::size_t node_bytes = 0;
  ChunkStore store(node_bytes);
  Chunker chunker(7, 2);
  wire::Multicast good = multicast_of(3, 100);
  wire::Multicast bad = good;
  bad.count = 4;
  for (wire::Multicast* message : {&good, &bad}) {
    for (const wire::Chunk& chunk : chunker.cut(*message, 50)) store.add(chunk, {});
  }
  EXPECT_TRUE(store.assemble(good.chunks.first, good.body.size(), {}));
  EXPECT_FALSE(store.assemble(good.chunks.first, good.body.size() - 1, {}));
  EXPECT_FALSE(store.assemble(bad.chunks.first, SIZE_MAX, {}));
}

TEST(Chunks, ARepeatingPatternOfSizesLoadsAllStripes) {
  Chunker chunker(7, 4);
  std::vector<std::size_t> loads(4);
  for (int i = 0; i < 4000; ++i) {
    wire::Multicast message = multicast_of(1, i % 4 == 0 ? 8000 : 10);
    for (const wire::Chunk& chunk : chunker.cut(message, 8192))
      loads[chunk.number % 4] += chunk.body.size();
  }
  EXPECT_LT(std::ranges::max(loads), std::ranges::min(loads) * 3 / 2);
}

}  // namespace
}  // namespace canopy::scribe
