#include "node/client/series_window.hpp"

#include <deque>
#include <random>

#include <gtest/gtest.h>

#include "support/seeds.hpp"

namespace canopy::client {
namespace {

// Sends whenever the window has room, like a MessageSeries, to a root that answers at random.
class WindowedSender {
 public:
  WindowedSender(std::uint64_t seed, bool to_one, bool waits_for_member)
      : window(to_one, waits_for_member), random_(seed) {}

  void send() {
    const auto count = static_cast<std::uint32_t>(1 + random_() % count_max_);
    const std::size_t size =
        count == 1 ? message_bytes_ : std::min(count * message_bytes_, wire::batch_bytes_max);
    messages += count;
    bytes += size;
    flights_.push_back({window.sent({payload().slice(0, size), count}, messages, now_), count});
  }

  // Gives some messages of one batch their outcome.
  void answer() {
    const auto flight = flights_.begin() + static_cast<std::ptrdiff_t>(
                                               random_() % std::min<std::size_t>(requests(), 3));
    const auto count = random_() % 8 != 0
                           ? flight->unanswered
                           : static_cast<std::uint32_t>(1 + random_() % flight->unanswered);
    now_ = std::max(now_, flight->ticket.messages.sent + round_trip_) +
           std::chrono::microseconds(random_() % delay_us_max_);
    flight->unanswered -= count;
    messages -= count;
    if (flight->unanswered == 0) window.answered(flight->ticket, now_);
    if (refuses_ && random_() % 4 == 0)
      window.throttle();
    else
      window.accepted(flight->ticket, count, is_stored_, messages);
    if (flight->unanswered != 0) return;
    bytes -= flight->ticket.request.size;
    flights_.erase(flight);
  }

  // Changes the input and the root's behaviour.
  void change_conditions() {
    count_max_ = one_of({1, 8, wire::batch_count_max});
    message_bytes_ = one_of({2, 1'000, payload().size()});
    delay_us_max_ = one_of({1, 100, 300'000});
    round_trip_ = std::chrono::milliseconds(one_of({0, 5, 100}));
    refuses_ = random_() % 5 == 0;
    is_stored_ = random_() % 2 == 0;
  }

  std::size_t one_of(std::initializer_list<std::size_t> values) {
    return std::data(values)[random_() % values.size()];
  }
  std::size_t requests() const { return flights_.size(); }

  SeriesWindow window;
  std::size_t messages = 0;  // in flight, like the bytes
  std::size_t bytes = 0;

 private:
  struct Flight {
    SeriesWindow::Ticket ticket;
    std::uint32_t unanswered;
  };

  static const Buffer& payload() {
    static const Buffer largest = Buffer::copy_of(std::string(std::size_t{1} << 20, 'x'));
    return largest;
  }

  std::mt19937_64 random_;
  std::deque<Flight> flights_;
  MonoTime now_;
  Duration round_trip_{};
  std::size_t count_max_ = 1;
  std::size_t message_bytes_ = 2;
  std::size_t delay_us_max_ = 1;
  bool refuses_ = false;
  bool is_stored_ = false;
};

TEST(SeriesWindow, has_room_when_idle_and_none_at_its_limits) {
  std::size_t most_requests = 0;
  for (std::uint64_t seed = 0; seed < seeds_or(300); ++seed) {
    SCOPED_TRACE(seed);
    const bool to_one = seed % 3 != 0;
    const bool waits_for_member = seed % 3 == 2;
    WindowedSender sender(seed, to_one, waits_for_member);
    for (int round = 0; round < 60; ++round) {
      if (round % 20 == 0) sender.change_conditions();
      while (sender.window.has_room(sender.messages)) {
        ASSERT_LT(sender.requests(), 768U);
        ASSERT_LT(sender.bytes, to_one && !waits_for_member ? 3U << 20 : 24U << 20);
        ASSERT_LT(sender.messages, round == 0 ? 32U : to_one ? 16'384U : 768U * 1024);
        sender.send();
      }
      most_requests = std::max(most_requests, sender.requests());
      for (auto left = sender.one_of({1, 20, SIZE_MAX}); left > 0 && sender.requests() > 0; --left)
        sender.answer();
      if (sender.requests() != 0) continue;
      ASSERT_TRUE(sender.window.has_room(0));
      ASSERT_TRUE(sender.window.has_room_for_burst(0));
    }
  }
  EXPECT_EQ(most_requests, 768U) << "no run has tested the limit";
}

TEST(SeriesWindow, refusals_halve_it_down_to_one_message) {
  SeriesWindow window(false, false);
  for (const std::size_t size : {32, 16, 8, 4, 2, 1, 1}) {
    EXPECT_TRUE(window.has_room(size - 1));
    EXPECT_FALSE(window.has_room(size));
    window.throttle();
  }
}

}  // namespace
}  // namespace canopy::client
