// An appender and a log, with a network between them that delays, repeats and loses calls.
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "gateway/durable/memory_journal.hpp"
#include "overlay/durable/appender.hpp"
#include "overlay/durable/calls.hpp"

namespace canopy::durable {
namespace {

using namespace std::chrono_literals;

class OverlappedAppends : public testing::TestWithParam<std::uint64_t>, public durable::LogCaller {
 protected:
  struct Result {
    errc error = {};
    std::uint64_t position = 0;
  };

  OverlappedAppends() { log.run(MemoryJournal::call_of(Call::CREATE)); }

  MonoTime now() const override { return time; }
  Duration round_trip(const Id&) override { return {}; }  // the latency is that of a disk
  Quota& budget() override { return room; }
  void after(Duration delay, std::function<void()> task) override {
    tasks.emplace(time + delay, std::move(task));
  }

  void call(Call call, durable::OnAnswer done) override { retry(call, done, 3); }

  void retry(const Call& call, const durable::OnAnswer& done, int attempts_left) {
    if (random.chance(loss / 4)) {
      const errc error = attempts_left == 3 ? errc::no_storage : errc::timed_out;
      return after(1ms, [=] { done(durable::failure(error)); });
    }
    call_once(call, [=, this](durable::Answer&& answer) {
      if (durable::error_of(answer) != errc::timed_out || attempts_left == 0)
        return done(std::move(answer));
      retry(call, done, attempts_left - 1);
    });
  }

  void call_once(Call call, durable::OnAnswer done) override {
    most_in_flight = std::max(most_in_flight, ++in_flight);
    const auto finish = [this, done](durable::Answer answer) {
      --in_flight;
      done(std::move(answer));
    };
    if (random.chance(loss)) {
      if (random.chance(0.7))
        after(std::chrono::milliseconds(random.below(3000)), [=, this] { log.run(call); });
      return after(2s, [=] { finish(durable::failure(errc::timed_out)); });
    }
    const Duration delay = latency + std::chrono::milliseconds(random.chance(loss) ? 30 : 0);
    after(delay, [=, this] { after(latency, [=, answer = log.run(call)] { finish(answer); }); });
  }

  // Publishes the messages 1 to `count`, of one publisher, and runs until all have their results.
  void publish(std::uint64_t count, std::size_t bytes) {
    const Buffer body = Buffer::copy_of(std::string(bytes, 'x'));
    for (std::uint64_t sequence = 1; sequence <= count; ++sequence)
      after(sequence * interval, [=, this] {
        wire::Publish message;
        message.id.sequence = sequence;
        message.body = body;
        appender.append(
            message, {},
            [=, this](boost::system::error_code error, std::span<const scribe::StoredRun> runs) {
              EXPECT_EQ(results.size() + 1, sequence);
              results.push_back({static_cast<errc>(error.value()),
                                 runs.empty() ? 0 : runs.front().last.sequence});
            });
      });
    while (!tasks.empty()) {
      const auto next = tasks.extract(tasks.begin());
      time = next.key();
      next.mapped()();
    }
    ASSERT_EQ(results.size(), count);
  }

  std::vector<std::uint64_t> stored_sequences() const {
    std::vector<std::uint64_t> sequences;
    for (const queue::Record& record : log.read(read_table(chunk_key(0), SIZE_MAX))) {
      durable::Chunk chunk;
      EXPECT_TRUE(durable::parse(record.value, chunk));
      sequences.push_back(chunk.sequence());
    }
    return sequences;
  }

  Random random{GetParam()};
  double loss = 0;
  Duration latency = 5ms;
  Duration interval = 1ms;  // between publishes
  MonoTime time;
  std::multimap<MonoTime, std::function<void()>> tasks;
  MemoryJournal log;
  Quota room{SIZE_MAX, 32U << 20};
  durable::Appender appender{*this};
  std::vector<Result> results;
  std::size_t in_flight = 0;
  std::size_t most_in_flight = 0;
};

TEST_P(OverlappedAppends, EveryResultMatchesTheLog) {
  loss = 0.15;
  interval = 40ms;
  latency = 100ms;
  publish(300, 130'000);
  const std::vector<std::uint64_t> stored = stored_sequences();
  EXPECT_EQ(std::ranges::adjacent_find(stored, std::greater_equal()), stored.end());
  for (std::uint64_t sequence = 1; sequence <= results.size(); ++sequence) {
    const auto [error, position] = results[sequence - 1];
    if (error == errc{})
      EXPECT_EQ(stored.at(position - 1), sequence);
    else if (error == errc::no_storage)
      EXPECT_EQ(std::ranges::count(stored, sequence), 0);
    else
      EXPECT_EQ(error, errc::timed_out);
  }
  EXPECT_GT(most_in_flight, 2U);
}

INSTANTIATE_TEST_SUITE_P(Seeds, OverlappedAppends, testing::Range<std::uint64_t>(1, 13));

class AppendWindow : public OverlappedAppends {};

TEST_P(AppendWindow, OnlyAFastPublisherOverlapsAppends) {
  publish(200, 1000);
  EXPECT_EQ(most_in_flight, 1U);
}

TEST_P(AppendWindow, TheLogRemembersAllAppendsInFlight) {
  latency = 20ms;
  interval = 3ms;
  publish(150, 270'000);
  EXPECT_GT(most_in_flight, 3U);
  EXPECT_LE(most_in_flight, durable::appends_remembered_max);

  const auto append = [this](std::uint64_t sequence, std::uint64_t previous) {
    Call call = MemoryJournal::call_of(Call::APPEND);
    call.set_after(previous);
    call.add_chunks()->set_sequence(sequence);
    call.mutable_chunks(0)->set_count(1);
    return log.run(call);
  };
  for (std::uint64_t sequence = 1; sequence <= 20; ++sequence) append(sequence, sequence - 1);
  const std::uint64_t oldest = 21 - durable::appends_in_flight_max;
  EXPECT_EQ(append(oldest, 0).position(), 150 + oldest);
  EXPECT_EQ(durable::error_of(append(oldest - 1, 0)), errc::conflict);
  EXPECT_EQ(durable::error_of(append(22, 21)), errc::conflict);
}

INSTANTIATE_TEST_SUITE_P(Fixed, AppendWindow, testing::Values(1));

}  // namespace
}  // namespace canopy::durable
