// A cursor survives its encoding, and no input makes its parser misbehave.
#include "overlay/wire/cursor.hpp"

#include <map>
#include <random>

#include <gtest/gtest.h>

namespace canopy::wire {
namespace {

using namespace std::chrono_literals;

constexpr WallTime start{1'800'000'000'000ms};

Cursor begun() {
  Cursor cursor;
  cursor.note({CursorMark::begins, 0, start, true});
  return cursor;
}

TEST(Cursor, KeepsTheLatestIndexOfEachStream) {
  for (unsigned seed = 1; seed <= 50; ++seed) {
    std::mt19937_64 random(seed);
    Cursor cursor = begun();
    std::map<std::uint64_t, std::uint64_t> latest;
    WallTime now = start;
    for (int step = 0; step < 200; ++step) {
      now += std::chrono::milliseconds(random() % 500);
      const std::uint64_t stream =
          CursorMark::first_stream + random() % 40 * 0x3fff'ffff'ffff'ffULL;
      latest[stream] += 1 + random() % 1000;
      cursor.note({stream, latest[stream], now, true});
    }
    const Cursor copy = Cursor::decode(cursor.encode()).value_or(Cursor());
    EXPECT_EQ(copy.since(), start);
    EXPECT_EQ(copy.current_at(), now);
    for (const auto& [stream, index] : latest) EXPECT_EQ(copy.index_in(stream), index) << seed;
  }
}

TEST(Cursor, ForgetsSilentStreamsAndRefusesTooMany) {
  Cursor cursor = begun();
  for (std::uint64_t stream = 10; stream < 20; ++stream) cursor.note({stream, 1, start, true});
  EXPECT_EQ(cursor.encode(9), "");
  cursor.note({20, 1, start + Cursor::memory + 1s, true});
  const Cursor copy = Cursor::decode(cursor.encode(9)).value_or(Cursor());
  EXPECT_EQ(copy.index_in(10), std::nullopt);
  EXPECT_EQ(copy.index_in(20), 1U);
}

TEST(Cursor, ADelayNeverMakesASubscriptionLookYounger) {
  for (const auto skew : {-3600s, -2s, 0s, 2s, 3600s}) {
    for (const auto delay : {0ms, 30ms, 2000ms}) {
      const auto to_client = Cursor::offset(start, start + skew + delay);
      const auto to_daemon = Cursor::offset(start + skew, start + delay);
      EXPECT_LE(to_client + to_daemon, 0s);
      EXPECT_GE(to_client + to_daemon, skew == 0s ? 0s : -5s);
    }
  }
}

TEST(Cursor, DamagedBytesAreRefusedOrGiveAValidCursor) {
  Cursor cursor = begun();
  for (std::uint64_t stream = 10; stream < 20; ++stream) cursor.note({stream, stream, start, true});
  const std::string whole = cursor.encode();
  EXPECT_FALSE(Cursor::decode(""));
  for (unsigned seed = 1; seed <= 5000; ++seed) {
    std::mt19937 random(seed);
    std::string bytes = whole.substr(0, 1 + random() % (2 * whole.size()));
    bytes[random() % bytes.size()] = static_cast<char>(random());
    const std::string again = Cursor::decode(bytes).value_or(cursor).encode();
    EXPECT_TRUE(again.empty() || Cursor::decode(again)) << seed;
  }
}

}  // namespace
}  // namespace canopy::wire
