// A log that is restarted and restored, and the readers that follow or resume it.
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "gateway/durable/memory_journal.hpp"
#include "overlay/durable/read_progress.hpp"

namespace canopy::durable {
namespace {

class RestoredLog : public testing::TestWithParam<std::uint64_t>, protected MemoryJournal {
 protected:
  RestoredLog() { run(call_of(Call::CREATE)); }

  durable::Head head() { return run(call_of(Call::DESCRIBE)).head(); }

  void restart() {
    ++writer;
    now += 1000;
  }

  StreamPosition append(int count = 1) {
    Answer answer;
    for (int i = 0; i < count; ++i) {
      Call call = call_of(Call::APPEND);
      durable::Chunk& chunk = *call.add_chunks();
      chunk.set_sequence(++appended);
      chunk.set_count(1);
      chunk.set_batch("x");
      answer = run(call);
    }
    return durable::position_in(answer.head(), answer.position());
  }

  // The number of the append that each position holds.
  std::vector<std::uint64_t> contents() const {
    std::vector<std::uint64_t> numbers;
    for (const queue::Record& record : read(read_table(chunk_key(0), SIZE_MAX))) {
      durable::Chunk chunk;
      EXPECT_TRUE(durable::parse(record.value, chunk));
      numbers.push_back(chunk.sequence());
    }
    return numbers;
  }

  errc commit(const StreamPosition& position) {
    Call call = call_of(Call::COMMIT);
    call.set_consumer("c");
    call.set_epoch(position.epoch);
    call.set_position(position.sequence);
    return error_of(run(call));
  }

  std::uint64_t appended = 0;
};

TEST_P(RestoredLog, AHoleAtATakeoverIsNoLoss) {
  durable::ReadProgress progress(head(), 1);
  append(3);
  progress.on_fetched(head(), true);
  progress.advance_to(4);
  restart();
  progress.on_hole_before(append(2));
  ASSERT_TRUE(progress.begin_fetch());
  EXPECT_EQ(progress.on_fetched(head(), true), 0U);
  EXPECT_EQ(progress.next(), 4U);
}

TEST_P(RestoredLog, EveryReaderContinuesExactlyWhereTheHistoriesPart) {
  struct Reader {
    StreamPosition position;
    std::vector<std::uint64_t> seen;
    durable::ReadProgress progress;
  };
  Random random(GetParam());
  std::vector<std::map<std::string, std::string>> backups{records};
  std::vector<Reader> readers;
  for (int step = 0; step < 60; ++step) {
    if (random.chance(0.3)) backups.push_back(records);
    if (random.chance(0.3)) restart();
    if (random.chance(0.2)) {
      // Each restore goes back along the current history.
      backups.resize(1 + random.below(backups.size()));
      records = backups.back();
      restart();
    }
    if (random.chance(0.7)) {
      const StreamPosition position = append(static_cast<int>(1 + random.below(4)));
      readers.push_back({position, contents(), {head(), position.sequence + 1}});
    }
    const durable::Head current = head();
    const std::vector<std::uint64_t> stored = contents();
    for (Reader reader : readers) {
      const auto shared = static_cast<std::uint64_t>(
          std::ranges::mismatch(reader.seen, stored).in1 - reader.seen.begin());
      ASSERT_EQ(durable::resumable_length(current, reader.position), shared);
      reader.progress.tick();
      ASSERT_TRUE(reader.progress.begin_fetch());
      ASSERT_EQ(reader.progress.on_fetched(current, true), reader.seen.size() - shared);
      ASSERT_EQ(reader.progress.next(), shared + 1);
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RestoredLog, testing::Range<std::uint64_t>(1, 21));

TEST_F(RestoredLog, ALostPositionCannotBeCommitted) {
  const StreamPosition kept = append();
  const auto backup = records;
  const StreamPosition lost = append(5);
  records = backup;
  restart();
  const StreamPosition latest = append(8);
  EXPECT_EQ(commit(lost), errc::bad_position);
  EXPECT_EQ(commit(kept), errc{});
  EXPECT_EQ(commit(latest), errc{});
  EXPECT_EQ(commit({head().epoch(), 9}), errc{}) << "a stored position may have the original epoch";
}

TEST_F(RestoredLog, ARestoreIsNoticedOnAMachineWhoseClockIsBehind) {
  append();
  const auto backup = records;
  restart();
  const StreamPosition lost = append(5);
  records = backup;
  restart();
  now -= 3'600'000;
  append(8);
  EXPECT_EQ(durable::resumable_length(head(), lost), 1U);
}

TEST_F(RestoredLog, ALogOfAnEarlierVersionKeepsItsEpochAndItsReadersNoticeARestore) {
  append();
  durable::Head earlier = head();
  earlier.clear_epochs();
  earlier.clear_writer();
  records[head_key] = earlier.SerializeAsString();
  const auto backup = records;
  earlier.set_last(6);
  durable::ReadProgress progress(earlier, 7);
  records = backup;
  restart();
  EXPECT_NE(append(8).epoch, earlier.epoch());
  EXPECT_EQ(durable::position_in(head(), 1).epoch, earlier.epoch());
  progress.tick();
  ASSERT_TRUE(progress.begin_fetch());
  EXPECT_EQ(progress.on_fetched(head(), true), 5U);
  EXPECT_EQ(progress.next(), 2U);
}

TEST_F(RestoredLog, PositionsOutliveTheListOfEpochs) {
  std::vector<StreamPosition> positions;
  for (int i = 0; i < 2 * durable::epochs_max; ++i) {
    positions.push_back(append());
    restart();
  }
  EXPECT_EQ(head().epochs_size(), durable::epochs_max);
  for (const StreamPosition& position : positions) EXPECT_TRUE(durable::contains(head(), position));
}

TEST_F(RestoredLog, APositionOfADeletedGroupIsNotOfItsSuccessor) {
  const StreamPosition old = append();
  now += 10;
  Call create = call_of(Call::CREATE);
  create.set_life(2);
  run(create);
  Call describe = call_of(Call::DESCRIBE);
  describe.set_life(2);
  EXPECT_FALSE(durable::is_of_log(run(describe).head(), old.epoch));
}

}  // namespace
}  // namespace canopy::durable
