#include "gateway/durable/transaction.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "gateway/durable/memory_journal.hpp"
#include "gateway/durable/reading.hpp"

namespace canopy::durable {
namespace {

class TransactionTest : public testing::TestWithParam<std::uint64_t>, protected MemoryJournal {};

TEST_P(TransactionTest, RetriesAndRetentionLeaveConsecutivePositions) {
  Random random(GetParam());
  Call create = call_of(Call::CREATE);
  create.set_bytes_max(1 + random.below(2000));
  create.set_age_ms_max(random.below(20'000'000));
  run(create);
  std::uint64_t next = 1;
  for (int step = 0; step < 200; ++step) {
    Call append = call_of(Call::APPEND);
    durable::Chunk& chunk = *append.add_chunks();
    chunk.set_incarnation(random.below(5));
    chunk.set_sequence(next);
    chunk.set_count(static_cast<std::uint32_t>(1 + random.below(9)));
    chunk.set_batch(std::string(2 + random.below(200), 'x'));
    do {
      now = now + random.below(900'000) - 200'000;  // the clock also goes back
      ASSERT_EQ(run(append).position(), next);
    } while (random.chance(0.4));
    next += chunk.count();

    const durable::Head head = run(call_of(Call::DESCRIBE)).head();
    const Answer page =
        answer_read(call_of(Call::READ), {read(records_to_read(call_of(Call::READ))), {}});
    std::uint64_t position = head.first();
    std::uint64_t bytes = 0;
    for (const std::string& stored : page.chunks()) {
      ASSERT_TRUE(durable::parse(stored, chunk));
      ASSERT_EQ(chunk.position(), position);
      position += chunk.count();
      bytes += chunk.batch().size();
    }
    ASSERT_EQ(position, next);
    ASSERT_EQ(bytes, head.bytes());
    ASSERT_GE(page.chunks_size(), 1);
    if (page.chunks_size() > 1) {
      ASSERT_LE(bytes, create.bytes_max());
    }
  }
  create.set_life(2);
  run(create);
  EXPECT_EQ(records.size(), 2U);
  EXPECT_EQ(error_of(run(call_of(Call::DESCRIBE))), errc::no_such_group);
}

INSTANTIATE_TEST_SUITE_P(Seeds, TransactionTest, testing::Range<std::uint64_t>(1, 6));

}  // namespace
}  // namespace canopy::durable
