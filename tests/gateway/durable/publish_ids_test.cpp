// Publishers, the appender and the logs of a partition, over records in memory.
#include "gateway/durable/publish_ids.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "base/text.hpp"
#include "gateway/durable/logs.hpp"
#include "gateway/durable/memory_journal.hpp"
#include "overlay/durable/appender.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::durable {
namespace {

class PublishIdsTest : public testing::TestWithParam<std::uint64_t>, public durable::LogCaller {
 protected:
  struct Placed {
    std::uint64_t position = 0;
    bool repeated = false;
    friend bool operator==(const Placed&, const Placed&) = default;
  };

  PublishIdsTest() {
    restart();
    call(MemoryJournal::call_of(durable::Call::CREATE), [](const durable::Answer&) {});
    settle();
  }

  void TearDown() override { EXPECT_TRUE(refusals.empty()); }

  void restart() {
    Partition partition;
    partition.call = [this](const queue::Action& action, const OnOutcome& done) {
      tasks.emplace_back([=, this] { done(execute(action)); });
    };
    partition.has_room = [] { return true; };
    partition.is_full = [] { return false; };
    partition.now = [this] { return stored.now; };
    partition.id_budget = id_budget;
    logs = std::make_shared<Logs>(partition);
  }

  // A write that fails may have been applied. Records come in small pages.
  queue::Outcome execute(const queue::Action& action) {
    const bool fails = random.chance(failure_rate);
    const auto* write = get_if<queue::WriteRecords>(&action);
    if (write && (!fails || random.chance(0.5))) stored.write(write->changes);
    if (fails) return queue::unavailable_because("a planted failure");
    const auto* read = get_if<queue::ReadRecords>(&action);
    if (!read) return queue::Done{};
    queue::Records page{stored.read(*read), {}, 1};
    if (read->first.starts_with('i') && page.records.size() > 3) {
      page.next = page.records[3].key;
      page.records.resize(3);
    }
    return page;
  }

  void call(durable::Call request, durable::OnAnswer done) override {
    logs->call({"", {}, durable::to_buffer(request)}, [=, this](const queue::Outcome& outcome) {
      if (!outcome) return after({}, [=, this] { call(request, done); });
      durable::Answer answer;
      durable::parse(get<queue::ExtensionResult>(*outcome).bodies[0].view(), answer);
      ids_forgotten += answer.ids_forgotten();
      done(std::move(answer));
    });
  }
  void call_once(durable::Call request, durable::OnAnswer done) override { call(request, done); }
  Duration round_trip(const Id&) override { return {}; }
  Quota& budget() override { return window_room; }
  Quota window_room{SIZE_MAX, 32U << 20};
  MonoTime now() const override { return {}; }
  void after(Duration delay, std::function<void()> task) override {
    if (delay == Duration::zero()) tasks.push_back(std::move(task));
  }
  void settle() {
    for (; !tasks.empty(); tasks.pop_front()) tasks.front()();
  }

  // Each text is a message's payload and name. Its results are added to `placed`.
  void submit(const std::vector<std::string>& texts, wire::LogLabels labels) {
    wire::BatchWriter writer;
    for (const std::string& text : texts) {
      writer.append({}, text, text.size() + 2);
      labels.add_name(text);
    }
    wire::Publish message;
    message.count = writer.count();
    message.id.sequence = sequence += message.count;
    message.body = writer.finish().body;
    appender.append(message, std::move(labels), [this](auto error, auto runs) {
      if (error) return refusals.push_back(error);
      for (const scribe::StoredRun& run : runs)
        for (std::uint32_t left = run.count; left > 0; --left)
          placed.push_back({run.last.sequence + 1 - left, run.repeated});
    });
  }

  Placed publish(const std::string& id) {
    wire::LogLabels labels;
    labels.set_id(0, wire::hash_publish_id(id));
    submit({id}, labels);
    settle();
    return placed.back();
  }

  // An unconditional message follows it at once.
  boost::system::error_code publish_after(const std::string& name, std::uint64_t position) {
    durable::Condition condition;
    condition.set_name(name);
    condition.set_last_position_of_name(position);
    submit({name}, {.condition = condition.SerializeAsString()});
    submit({"filler"}, {});
    settle();
    EXPECT_LE(refusals.size(), 1U);
    return refusals.empty() ? boost::system::error_code() : std::exchange(refusals, {}).front();
  }

  std::vector<std::string> stored_texts() const {
    std::vector<std::string> texts;
    for (const queue::Record& record : stored.read(read_table(chunk_key(0), SIZE_MAX))) {
      durable::Chunk chunk;
      EXPECT_TRUE(durable::parse(record.value, chunk) && durable::is_valid(chunk));
      EXPECT_EQ(chunk.position(), texts.size() + 1);
      std::string_view names = chunk.names();
      wire::Headers headers;
      for (wire::BatchReader reader(chunk.batch(), chunk.count()); !reader.done();)
        EXPECT_EQ(texts.emplace_back(reader.next_payload(headers)), wire::take_name(names));
    }
    return texts;
  }

  std::size_t id_records() const { return stored.read(read_table("i", SIZE_MAX)).size(); }

  Random random{GetParam()};
  double failure_rate = 0;
  std::deque<std::function<void()>> tasks;
  MemoryJournal stored;
  std::shared_ptr<IdBudget> id_budget = std::make_shared<IdBudget>();
  std::shared_ptr<Logs> logs;
  durable::Appender appender{*this};
  std::uint64_t sequence = 0;
  std::vector<Placed> placed;
  std::vector<boost::system::error_code> refusals;
  std::size_t ids_forgotten = 0;
};

TEST_P(PublishIdsTest, EachIdIsStoredOnceAcrossFailuresAndRestarts) {
  failure_rate = 0.15;
  std::vector<std::string> log;
  std::vector<Placed> expected;
  for (int step = 0; step < 120; ++step) {
    wire::LogLabels labels;
    const std::string series = "series" + std::to_string(random.below(2));
    if (random.chance(0.4)) labels.first_number = 1 + random.below(150);
    if (labels.first_number != 0) labels.set_id(0, wire::hash_publish_id(series));
    std::vector<std::string> texts(1 + random.below(12));
    for (std::uint32_t i = 0; i < texts.size(); ++i) {
      if (labels.first_number != 0) {
        texts[i] = series + ' ' + std::to_string(labels.first_number + i);
      } else if (random.chance(0.2)) {
        texts[i] = "without an id";
      } else {
        texts[i] = std::to_string(random.below(300));
        labels.set_id(i, wire::hash_publish_id(texts[i]));
      }
      const auto known = texts[i] == "without an id" ? log.end() : std::ranges::find(log, texts[i]);
      expected.push_back({static_cast<std::uint64_t>(known - log.begin()) + 1, known != log.end()});
      if (!expected.back().repeated) log.push_back(texts[i]);
    }
    submit(texts, labels);
    if (random.chance(0.5)) continue;
    settle();
    stored.now += random.below(4000);
    if (random.chance(0.2)) restart();
  }
  settle();
  EXPECT_EQ(stored_texts(), log);
  EXPECT_TRUE(placed == expected);
}

TEST_P(PublishIdsTest, AnIdIsRememberedForOneWindowAndForgottenAfterTwo) {
  std::map<std::string, std::pair<std::uint64_t, std::uint64_t>> first;  // position and time
  for (int step = 0; step < 300; ++step) {
    stored.now += random.below(random.chance(0.02) ? 2'000'000 : 100'000);
    if (random.chance(0.1)) restart();
    const std::string id = std::to_string(random.below(15));
    const Placed result = publish(id);
    const auto [position, time] = first[id];
    if (stored.now - time < PublishIds::window_ms) {
      ASSERT_TRUE(result == (Placed{position, true}));
    } else if (stored.now - time > 3 * PublishIds::window_ms) {
      ASSERT_FALSE(result.repeated);
    }
    if (!result.repeated) first[id] = {result.position, stored.now};
  }
  stored.now += 2 * PublishIds::window_ms;
  call(MemoryJournal::call_of(durable::Call::GET_DEFINITION), [](const durable::Answer&) {});
  settle();
  EXPECT_EQ(id_records(), 0U);
  EXPECT_EQ(id_budget->total, 0U);
}

TEST_P(PublishIdsTest, AnImportResumesWhileItsLinesAreRetained) {
  failure_rate = 0.15;
  const auto run_import = [&](std::size_t lines) {
    wire::LogLabels labels{.first_number = 1};
    labels.set_id(0, wire::hash_publish_id("import"));
    placed.clear();
    submit(std::vector<std::string>(lines, "line"), labels);
    settle();
    return std::ranges::count(placed, false, &Placed::repeated);
  };
  for (std::size_t lines = 3; lines <= 120; lines += 3) {
    ASSERT_EQ(run_import(lines), 3);
    const std::vector<std::string> log = stored_texts();
    for (const Placed& line : placed) ASSERT_EQ(log.at(line.position - 1), "line");
    stored.now += random.below(3 * PublishIds::window_ms);
    if (random.chance(0.5)) publish(std::to_string(lines));
    if (random.chance(0.3)) restart();
  }
  durable::Call purge = MemoryJournal::call_of(durable::Call::PURGE);
  purge.set_time(stored.now += 2 * PublishIds::window_ms);
  stored.run(purge);
  EXPECT_EQ(run_import(5), 5);
  stored.now += 2 * PublishIds::window_ms;
  EXPECT_EQ(run_import(9), 4);
}

TEST(RetainedSeries, AScatteredStreamDoesNotDisplaceAnImport) {
  const wire::IdHash whole = wire::hash_publish_id("whole");
  const wire::IdHash scattered = wire::hash_publish_id("scattered");
  SeriesRuns runs;
  for (std::uint64_t line = 1; line <= RetainedSeries::runs_max; ++line) {
    runs[{whole, line}] = {line, line};
    runs[{scattered, line}] = {line, 100'000 + 2 * line};
  }
  RetainedSeries retained;
  retained.add(runs, 1);
  EXPECT_TRUE(retained.contains(whole, 1));
  EXPECT_EQ(retained.runs().size(), 1U);
}

TEST_P(PublishIdsTest, MemoryAndRecordsStayBoundedAndTheLatestIdsAreKept) {
  const std::size_t limit = 5 + random.below(20);
  if (random.chance(0.5)) {
    id_budget->generation_max = limit;
  } else {
    id_budget->total_max = 2 * limit;
  }
  for (std::size_t number = 1; number <= 200; ++number) {
    ASSERT_EQ(publish(std::to_string(number)).position, number);
    const std::size_t recent = number - random.below(std::min(number, limit));
    ASSERT_TRUE(publish(std::to_string(recent)) == (Placed{recent, true}));
    ASSERT_LE(id_budget->total, 3 * limit);
    ASSERT_LE(id_records(), 3 * limit);
  }
}

TEST_P(PublishIdsTest, IdsThatAreForgottenEarlyAreCounted) {
  id_budget->generation_max = 5;
  for (std::size_t number = 1; number <= 100; ++number) {
    publish(std::to_string(number));
    ASSERT_EQ(ids_forgotten, number - id_budget->total);
    ASSERT_EQ(ids_forgotten != 0, number > 10);
  }
  ids_forgotten = 0;
  stored.now += PublishIds::window_ms;
  publish("late");
  EXPECT_EQ(ids_forgotten, 0U);
}

TEST_P(PublishIdsTest, AConditionDecidesOnlyItsOwnMessageAcrossFailuresAndRestarts) {
  failure_rate = 0.15;
  std::vector<std::string> log;
  std::map<std::string, std::uint64_t> last;
  for (int step = 0; step < 60; ++step) {
    const std::string name = std::to_string(random.below(5));
    const std::uint64_t expected = last[name] + random.below(2);
    const auto error = publish_after(name, expected);
    if (expected != last[name]) {
      ASSERT_EQ(error, errc::conflict);
    } else {
      ASSERT_FALSE(error);
      log.push_back(name);
      last[name] = log.size();
    }
    log.emplace_back("filler");
    if (random.chance(0.2)) restart();
  }
  EXPECT_EQ(stored_texts(), log);
}

TEST_P(PublishIdsTest, AFullIndexOfNamesRefusesWhatItCannotCheckUntilMessagesAreRemoved) {
  id_budget->names_max = 8;
  for (std::size_t names = 1; names <= 80; ++names) {  // with "filler"
    ASSERT_EQ(publish_after("absent", 1), names <= 8 ? errc::conflict : errc::limit);
    submit({std::to_string(names)}, {});
  }
  EXPECT_FALSE(publish_after("1", 2));
  durable::Call purge = MemoryJournal::call_of(durable::Call::PURGE);
  purge.set_time(++stored.now);
  stored.run(purge);
  EXPECT_FALSE(publish_after("1", 0));
  EXPECT_FALSE(publish_after("80", 0));
}

INSTANTIATE_TEST_SUITE_P(Seeds, PublishIdsTest, testing::Range<std::uint64_t>(1, 7));

TEST(PublishIdHash, KeepsItsStoredForm) {
  const wire::IdHash hash = wire::hash_publish_id("order-4711");
  EXPECT_EQ(to_hex(std::string_view(hash.data(), hash.size())), "dcb15e324c47553f225475c5");
  EXPECT_NE(wire::hash_publish_id("a"), wire::hash_publish_id(std::string("a\0", 2)));
}

}  // namespace
}  // namespace canopy::durable
