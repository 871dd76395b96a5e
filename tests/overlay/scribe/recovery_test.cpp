// The parts of recovery that have no I/O: the publisher's history, the member's inbox and the
// codec.
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "overlay/scribe/recovery/inbox.hpp"
#include "overlay/scribe/recovery/send_history.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::scribe::recovery {
namespace {

Id numbered_group(std::uint64_t number) { return Id::hash_of(std::to_string(number), Id::bits); }

TEST(SendHistory, StaysWithinItsBudgetAndKeepsEachStreamsEnd) {
  for (std::uint64_t seed = 0; seed < 30; ++seed) {
    Random random(seed);
    const Config config{.retention_bytes_max = random.below(200'000)};
    SendHistory history(config);
    MonoTime now{};
    for (std::uint64_t id = 1; id < 2000; ++id) {
      const Id group = numbered_group(random.below(1 + seed * seed));
      const std::string body(random.below(random.chance(0.02) ? 100'000 : 300), 'x');
      const wire::Chain chain = history.add(group, id, 1, 0, body, now += 50ms);
      // Only the records of streams may exceed a small budget.
      const auto keeps_messages = [](const auto& stream) { return stream.second.bytes != 0; };
      ASSERT_TRUE(history.bytes() <= config.retention_bytes_max ||
                  std::none_of(history.streams().begin(), history.streams().end(), keeps_messages));
      if (id % 20 == 0) history.expire(now, [](const Id&) { return false; });
      ASSERT_TRUE(chain);
      const Page page = SendHistory::read(*history.find(group), 0, chain.index, SIZE_MAX, now);
      ASSERT_EQ(page.dropped + page.batches.size(), chain.index);
      ASSERT_TRUE(page.batches.empty() || page.batches.back().body.view() == body);
    }
    const std::size_t streams = history.streams().size();
    history.expire(now + config.retention, [](const Id&) { return true; });
    EXPECT_EQ(history.streams().size(), streams);
    history.expire(now + config.retention, [](const Id&) { return false; });
    EXPECT_EQ(history.bytes(), 0U);
  }
}

TEST(SendHistory, ABusyStreamDoesNotEvictQuietOnes) {
  const Config config{.retention_bytes_max = 1 << 20};
  SendHistory history(config);
  MonoTime now{};
  for (std::uint64_t id = 1; id < 10'000; id += 2) {
    history.add(numbered_group(0), id, 1, 0, std::string(10'000, 'x'), now += 1ms);
    history.add(numbered_group(1 + id / 2 % 100), id + 1, 1, 0, "quiet", now);
  }
  for (const auto& [group, stream] : history.streams())
    EXPECT_EQ(stream.dropped != 0, group == numbered_group(0));
  EXPECT_LT(history.coverage(now), 105ms);
}

// A stream whose batches are lost, repeated and reordered, and some of whose publishes fail.
class UnreliableStream final : Inbox::Output {
 public:
  explicit UnreliableStream(std::uint64_t seed) : random_(seed) {}

  void run() {
    for (int step = 0; step < 300; ++step) {
      publish();
      while (!on_way_.empty() && random_.chance(0.6)) receive_any();
      if (random_.chance(0.1)) fetch();
    }
    inbox_.expect(stream_, history_.find({})->newest.index, {});
    while (inbox_.has_holes()) fetch();
    EXPECT_EQ(delivered_, accepted_);
    EXPECT_EQ(held_bytes_, 0U);
  }

 private:
  void deliver(wire::Multicast&& message, bool /*was_held*/) override {
    for (wire::BatchReader reader(message.body.view(), message.count); !reader.done();)
      delivered_.emplace_back(reader.next());
  }
  void lose(std::uint64_t count, const Mark& /*end*/) override {
    ADD_FAILURE() << count << " lost";
  }

  void publish() {
    const bool fails = random_.chance(0.2);
    wire::BatchWriter writer;
    do {
      writer.append_encoded(std::to_string(++last_id_));
      if (!fails) accepted_.push_back(std::to_string(last_id_));
    } while (random_.chance(0.5));
    const auto [body, count] = writer.finish();
    const wire::Chain chain = history_.add({}, last_id_, count, 0, body.view(), {});
    if (fails) return history_.withdraw({}, chain, count);
    if (random_.chance(0.8))
      on_way_.push_back(
          {.id = {.sequence = last_id_}, .body = body, .count = count, .chain = chain});
  }

  void receive_any() {
    std::swap(on_way_[random_.below(on_way_.size())], on_way_.back());
    wire::Multicast message = on_way_.back();
    if (random_.chance(0.8)) on_way_.pop_back();
    const Inbox::Verdict verdict = Inbox::judge(stream_, message);
    ASSERT_NE(verdict, Inbox::Verdict::late);
    if (verdict == Inbox::Verdict::early) return inbox_.hold(stream_, std::move(message), {});
    if (verdict != Inbox::Verdict::next) return;
    inbox_.accept(stream_, message);
    deliver(std::move(message), false);
    inbox_.release(stream_, {}, *this);
  }

  // The page may have been made for a member that is further behind.
  void fetch() {
    if (!stream_.hole) return;
    const std::uint64_t after =
        stream_.index - random_.below(std::min<std::uint64_t>(stream_.index, 5) + 1);
    const Buffer bytes = encode(SendHistory::read(*history_.find({}), after,
                                                  stream_.missing_until() + random_.below(9),
                                                  random_.below(3000), {}));
    inbox_.fill(stream_, std::get<Page>(decode(bytes, 1000).value()), {}, {}, {}, *this);
  }

  Random random_;
  const Config config_;
  SendHistory history_{config_};
  std::size_t held_bytes_ = 0;
  Inbox inbox_{held_bytes_, 1min};
  Inbox::Stream& stream_ = *inbox_.enter({}, {}, *this);
  std::uint64_t last_id_ = 0;
  std::vector<wire::Multicast> on_way_;
  std::vector<std::string> accepted_;
  std::vector<std::string> delivered_;
};

TEST(Inbox, DeliversEveryAcceptedMessageOnceAndInOrder) {
  for (std::uint64_t seed = 0; seed < 100; ++seed) UnreliableStream(seed).run();
}

TEST(RecoveryRecords, ADamagedPageIsRefusedOrWellFormed) {
  Page page{.after = 3, .end = 9};
  for (std::uint64_t index = 4; index < 9; ++index)
    page.batches.push_back({index, index + 10, 1, 0, 5, Buffer::copy_of("body")});
  Random random(1);
  int refused = 0;
  for (int round = 0; round < 5000; ++round) {
    std::string bytes(encode(page).view());
    bytes[random.below(bytes.size())] = static_cast<char>(random.next());
    const std::optional<Record> record = decode(Buffer::copy_of(bytes), 100);
    refused += record ? 0 : 1;
    const Page* read = record ? std::get_if<Page>(&*record) : nullptr;
    if (read == nullptr) continue;
    for (const KeptBatch& batch : read->batches) {
      EXPECT_TRUE(wire::is_batch(batch.body.view(), batch.count));
      EXPECT_TRUE(read->after < batch.index && batch.index <= read->end);
    }
  }
  EXPECT_GT(refused, 1000);
}

}  // namespace
}  // namespace canopy::scribe::recovery
