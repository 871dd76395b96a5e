// Appends and replays over a simulated link with a rate and a delay, in virtual time.
#include <gtest/gtest.h>

#include "gateway/durable/memory_journal.hpp"
#include "gateway/durable/reading.hpp"
#include "overlay/durable/appender.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/durable/read_ahead.hpp"

namespace canopy::durable {
namespace {

using namespace std::chrono_literals;

class DistantLog : public testing::Test, public durable::LogCaller {
 protected:
  DistantLog() { log.run(MemoryJournal::call_of(Call::CREATE)); }

  MonoTime now() const override { return time; }
  void after(Duration wait, std::function<void()> task) override {
    tasks.emplace(time + wait, std::move(task));
  }
  Duration round_trip(const Id&) override { return 2 * delay; }
  Quota& budget() override { return room; }
  void call(Call call, durable::OnAnswer done) override { call_once(call, done); }
  void call_once(Call call, durable::OnAnswer done) override {
    most_calls = std::max(most_calls, ++calls);
    kept |= call.keep() != Call::NO;
    after(crossing(up_free, call.ByteSizeLong()), [=, this] {
      Answer answer = call.kind() == Call::READ ? read(call) : log.run(call);
      after(crossing(down_free, answer.ByteSizeLong()), [=, this] {
        --calls;
        done(Answer(answer));
      });
    });
  }

  Duration crossing(MonoTime& free, std::size_t bytes) {
    const Duration sending(bytes * 8 / megabits);
    busy += sending;
    free = std::max(free, time) + sending;
    return free + delay - time;
  }

  Answer read(const Call& call) const {
    const queue::ReadRecords range = records_to_read(call);
    queue::Records found{{{head_key, log.records.at(head_key)}}, {}};
    std::size_t bytes = 0;
    const auto end = log.records.lower_bound(range.end);
    auto record = log.records.lower_bound(range.first);
    for (; record != end && bytes < range.bytes_max; ++record) {
      found.records.push_back({record->first, record->second});
      bytes += record->second.size();
    }
    if (record != end) found.next = record->first;
    return answer_read(call, std::move(found));
  }

  // Returns for how long the link was idle.
  Duration run_until(const std::function<bool()>& done) {
    const MonoTime began = time;
    busy = {};
    most_calls = calls;
    while (!done() && !tasks.empty()) {
      const auto task = tasks.extract(tasks.begin());
      time = task.key();
      task.mapped()();
    }
    return time - began - busy;
  }

  void submit(std::size_t bytes, std::uint32_t messages) {
    wire::Publish batch;
    batch.id.sequence = published += messages;
    batch.count = messages;
    batch.body = Buffer::copy_of(std::string(bytes, 'x'));
    appender.append(batch, {}, [this](auto error, std::span<const scribe::StoredRun> runs) {
      ASSERT_FALSE(error);
      EXPECT_EQ(runs.front().last.sequence, stored += runs.front().count);
    });
  }

  Duration append(int batches, std::size_t bytes = 60'000, std::uint32_t messages = 60) {
    for (int i = 0; i < batches; ++i) submit(bytes, messages);
    return run_until([this] { return stored == published; });
  }

  void open() { ahead->resume(log.run(MemoryJournal::call_of(Call::OPEN))); }

  // Ends when the reader would have to make an ordinary read.
  Duration replay() {
    return run_until([this] {
      while (const auto page = ahead->take(next)) {
        for (const std::string& bytes : page->chunks()) {
          durable::Chunk chunk;
          EXPECT_TRUE(durable::parse(bytes, chunk));
          EXPECT_EQ(chunk.position(), next);
          next += chunk.count();
        }
      }
      return !ahead->fetch(next, stored, 0);
    });
  }

  void expect_full_link(int batches, std::size_t bytes, std::uint32_t messages, int idle_trips) {
    EXPECT_LT(append(batches, bytes, messages) / (2 * delay), idle_trips);
    open();
    EXPECT_LT(replay() / (2 * delay), idle_trips);
    EXPECT_EQ(next, published + 1);
  }

  std::size_t megabits = 50;
  Duration delay = 50ms;
  MonoTime time, up_free, down_free;
  Duration busy{};
  std::size_t calls = 0;
  std::size_t most_calls = 0;
  bool kept = false;
  std::uint64_t published = 0;
  std::uint64_t stored = 0;
  std::uint64_t next = 1;
  std::multimap<MonoTime, std::function<void()>> tasks;
  MemoryJournal log;
  Quota room{SIZE_MAX, 32U << 20};
  durable::Appender appender{*this};
  std::shared_ptr<durable::ReadAhead> ahead =
      std::make_shared<durable::ReadAhead>(*this, MemoryJournal::call_of(Call::READ), [] {});
};

TEST_F(DistantLog, SmallMessagesFillTheLink) { expect_full_link(300, 60'000, 600, 3); }

TEST_F(DistantLog, LargeMessagesFillTheLink) { expect_full_link(100, 200'000, 1, 3); }

TEST_F(DistantLog, TheWindowGrowsOnALongFastLink) {
  megabits = 300;
  delay = 150ms;
  expect_full_link(1200, 60'000, 60, 6);
}

TEST_F(DistantLog, TheWindowStaysSmallOnASlowLink) {
  megabits = 2;
  append(150);
  EXPECT_LE(most_calls, 10U);
}

TEST_F(DistantLog, EachChunkIsReadOnceWhileTheSizeOfMessagesChanges) {
  for (int round = 0; round < 3; ++round) {
    append(60, 60'000, 1000);
    append(20, 200'000, 1);
  }
  open();
  const Duration idle = replay();
  EXPECT_EQ(next, published + 1);
  EXPECT_LT(busy, 3700ms);               // 22.8 MB take 3.65 s
  EXPECT_LT(idle / (2 * delay), 6 * 3);  // three round trips to adapt to each size
}

TEST_F(DistantLog, TransfersGoOnWithOneCallWhileTheBudgetIsUsedUp) {
  room.take(32U << 20);
  append(50);
  EXPECT_EQ(most_calls, 1U);
  open();
  replay();
  EXPECT_EQ(most_calls, 1U);
  EXPECT_EQ(next, published + 1);
}

TEST_F(DistantLog, AStoppedReaderReturnsAScarceBudget) {
  append(50);
  room = Quota(SIZE_MAX, 1U << 20);
  open();
  ASSERT_TRUE(ahead->fetch(next, stored, 0));
  run_until([this] { return calls == 0; });
  EXPECT_FALSE(room.has_room_for(1U << 20));
  for (int second = 0; second < 5; ++second) ahead->tick();
  EXPECT_TRUE(room.has_room_for(1U << 20));
}

TEST_F(DistantLog, PagesOfARestoredLogAreNotUsed) {
  append(1);
  const auto backup = log.records;
  append(5);
  open();
  log.records = backup;
  ++log.writer;
  log.now += 5000;
  stored = 60;
  for (int i = 0; i < 5; ++i) submit(60'000, 60);
  run_until([this] { return stored == 360; });
  replay();
  EXPECT_EQ(next, 1U);
}

TEST_F(DistantLog, ASmallPublishDoesNotWaitForTheAnswerToThePreviousOne) {
  append(1, 10, 1);
  submit(10, 1);
  after(1ms, [this] { submit(10, 1); });
  EXPECT_LT(run_until([this] { return stored == 3; }), 130ms);
  EXPECT_FALSE(kept);
  append(1);
  EXPECT_TRUE(kept);
}

TEST_F(DistantLog, TheLogRemembersAsManyAppendsAsAreUnanswered) {
  const auto run = [this](std::uint32_t sequence) {
    Call call = MemoryJournal::call_of(Call::APPEND);
    call.set_after(sequence - 1);
    call.set_unanswered(sequence - 1);
    call.add_chunks()->set_sequence(sequence);
    call.mutable_chunks(0)->set_count(1);
    return log.run(call);
  };
  for (std::uint32_t sequence = 1; sequence <= durable::appends_remembered_max + 1; ++sequence)
    run(sequence);
  EXPECT_EQ(run(2).position(), 2U);
  EXPECT_EQ(durable::error_of(run(1)), errc::conflict);
}

}  // namespace
}  // namespace canopy::durable
