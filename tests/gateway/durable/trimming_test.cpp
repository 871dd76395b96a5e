// Purges, changes of retention and the times of chunks, against a model of the log.
#include <deque>

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "gateway/durable/chunk_times.hpp"
#include "gateway/durable/memory_journal.hpp"
#include "gateway/durable/reading.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::durable {
namespace {

class TrimmingTest : public testing::TestWithParam<std::uint64_t>, protected MemoryJournal {
 protected:
  struct Kept {
    std::uint64_t position = 0;
    std::uint64_t time = 0;
  };

  TrimmingTest() { run(call_of(Call::CREATE)); }

  // Each message's content is its position, which is also its sequence number.
  void append(std::uint64_t count) {
    Call call = call_of(Call::APPEND);
    durable::Chunk& chunk = *call.add_chunks();
    chunk.set_sequence(next);
    wire::BatchWriter contents;
    for (; count > 0; --count) {
      const std::string text = std::to_string(next);
      std::ranges::copy(text, contents.append(text.size()));
      model.push_back({next++, now});
    }
    const wire::Batch batch = contents.finish();
    chunk.set_count(batch.count);
    chunk.set_batch(std::string(batch.body.view()));
    ASSERT_EQ(run(call).position(), chunk.sequence());
  }

  void store_newest_as_an_earlier_version_did() {
    std::string& stored = records.at(chunk_key(next - 1));
    durable::Chunk chunk;
    ASSERT_TRUE(durable::parse(stored, chunk));
    chunk.clear_time();
    stored = chunk.SerializeAsString();
  }

  Answer purge(std::uint64_t position, std::uint64_t time = 0) {
    Call call = call_of(Call::PURGE);
    call.set_epoch(run(call_of(Call::DESCRIBE)).head().epoch());
    call.set_position(position);
    call.set_time(time);
    return run(call);
  }

  Answer read_page(std::uint64_t position) const {
    Call call = call_of(Call::READ);
    call.set_position(position);
    return answer_read(call, {read(records_to_read(call)), {}});
  }

  Answer with_times(Answer page, std::uint64_t hint) {
    ChunkTimes times(std::move(page), hint);
    for (index_reads = 0; !times.done(); ++index_reads) times.take(read(times.next_read()));
    return times.answer();
  }

  void expect_model(const Answer& page) {
    durable::Chunk chunk;
    for (const std::string& stored : page.chunks()) {
      ASSERT_TRUE(durable::parse(stored, chunk));
      ASSERT_EQ(chunk.sequence(), chunk.position());
      std::uint64_t position = chunk.position();
      for (wire::BatchReader reader(chunk.batch(), chunk.count()); !reader.done(); ++position) {
        ASSERT_EQ(reader.next(), std::to_string(position));
        ASSERT_EQ(chunk.time(), model.at(position - model.front().position).time);
      }
    }
  }

  std::deque<Kept> model;
  std::uint64_t next = 1;
  int index_reads = 0;
};

TEST_P(TrimmingTest, APurgeRemovesExactlyWhatItNames) {
  Random random(GetParam());
  for (int step = 0; step < 300; ++step) {
    now += random.chance(0.5) ? random.below(100'000) : 0;
    append(1 + random.below(6));
    if (random.chance(0.5)) store_newest_as_an_earlier_version_did();
    if (random.chance(0.15)) {
      const bool by_time = random.chance(0.5);
      const Kept& some = model[random.below(model.size())];
      const Kept end{by_time ? 0 : some.position + 1, by_time ? some.time + random.below(2) : 0};
      ASSERT_EQ(purge(end.position, end.time).error(), 0U);
      std::erase_if(model, [&](const Kept& kept) {
        return kept.position < end.position || kept.time < end.time;
      });
    }
    const Answer all = read_page(0);
    ASSERT_EQ(all.head().first(), next - model.size());
    std::uint64_t bytes = 0;
    std::uint64_t count = 0;
    for (const std::string& stored : all.chunks()) {
      durable::Chunk chunk;
      ASSERT_TRUE(durable::parse(stored, chunk));
      bytes += chunk.batch().size();
      count += chunk.count();
    }
    ASSERT_EQ(count, model.size());
    ASSERT_EQ(bytes, all.head().bytes());
    const std::uint64_t hint = random.chance(0.5) ? 0 : now - random.below(1'000'000);
    expect_model(with_times(read_page(next - random.below(model.size() + 1)), hint));
  }
}

TEST_P(TrimmingTest, TheTimesOfAnOldLogTakeFewReads) {
  Random random(GetParam());
  for (int chunk = 0; chunk < 500; ++chunk) {
    now += random.below(1'000'000);
    append(1);
    store_newest_as_an_earlier_version_did();
  }
  const std::uint64_t start = 2 + random.below(499);
  expect_model(with_times(read_page(start), 0));
  EXPECT_LE(index_reads, 32);
  expect_model(with_times(read_page(start), model[start - 2].time));
  EXPECT_LE(index_reads, 2);

  // A purge overtakes the read.
  Answer page = read_page(1);
  purge(start);
  page = with_times(std::move(page), 0);
  page.mutable_chunks()->DeleteSubrange(0, static_cast<int>(start - 1));
  expect_model(page);
}

INSTANTIATE_TEST_SUITE_P(Seeds, TrimmingTest, testing::Range<std::uint64_t>(1, 6));

class LongLogTest : public TrimmingTest {};

TEST_F(LongLogTest, APurgeSaysThatMoreIsLeftAndRefusesAPositionThatTheLogLacks) {
  Call call = call_of(Call::APPEND);
  for (std::uint64_t sequence = 1; sequence <= 5000; ++sequence) {
    durable::Chunk& chunk = *call.add_chunks();
    chunk.set_sequence(sequence);
    chunk.set_count(1);
    chunk.set_batch("x");
  }
  run(call);
  EXPECT_EQ(error_of(purge(5002)), errc::bad_position);
  const Answer first = purge(5001);
  EXPECT_TRUE(first.more());
  EXPECT_EQ(first.head().first(), 4097U);
  const Answer second = purge(5001);
  EXPECT_FALSE(second.more());
  EXPECT_EQ(second.head().first(), 5001U);
}

}  // namespace
}  // namespace canopy::durable
