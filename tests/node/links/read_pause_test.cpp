#include "node/links/read_pause.hpp"

#include <gtest/gtest.h>

namespace canopy::net {
namespace {

using namespace std::chrono_literals;

struct Settled {
  Duration pause{};
  std::size_t largest_read = 0;
};

// Reads a steady stream for a while. Without a pause, the next read comes after 50 microseconds.
Settled read_stream(std::size_t bytes_per_second, std::size_t socket_buffer_bytes) {
  ReadPause pause;
  Settled settled;
  MonoTime now = MonoTime{} + 1s;
  Duration elapsed = 50us;
  for (int turn = 0; turn < 100; ++turn) {
    const std::size_t bytes =
        bytes_per_second * static_cast<std::size_t>(elapsed / 1us) / 1'000'000;
    settled.largest_read = std::max(settled.largest_read, bytes);
    settled.pause = pause.next_read(bytes, socket_buffer_bytes, now) - now;
    elapsed = std::max<Duration>(settled.pause, 50us);
    now += elapsed;
  }
  return settled;
}

TEST(ReadPause, ASlowStreamIsReadEveryFourMilliseconds) {
  EXPECT_EQ(read_stream(20'000'000, 6 << 20).pause, 4ms);
}

TEST(ReadPause, NoPauseFillsTheSocket) {
  for (const std::size_t buffer : {512 << 10, 1 << 20, 6 << 20}) {
    for (std::size_t rate = 8'000'000; rate < 1'100'000'000; rate += rate / 4)
      EXPECT_LE(read_stream(rate, buffer).largest_read, buffer * 3 / 5) << rate << " B/s";
  }
}

TEST(ReadPause, ASocketOfUnknownSizeGetsNoPause) {
  EXPECT_EQ(read_stream(20'000'000, 0).pause, 0ms);
}

TEST(ReadPause, TwoLinksEndTheirPausesTogether) {
  ReadPause first;
  ReadPause second;
  for (int turn = 0; turn < 10; ++turn) {
    first.next_read(1, 1 << 20, MonoTime{});
    second.next_read(1, 1 << 20, MonoTime{});
  }
  EXPECT_EQ(first.next_read(1, 1 << 20, MonoTime{} + 8100us),
            second.next_read(1, 1 << 20, MonoTime{} + 11ms));
}

}  // namespace
}  // namespace canopy::net
