// Fetches a known part of a log for one reader, with a window of pages in flight.
//
// Each call asks for the chunks that end within a range of positions, so no chunk is sent twice and
// the gateway keeps no state. Ranges are sized by the recent messages. If one turns out to exceed
// a page, its rest is asked for first. Nothing is retried: after any irregularity the reader makes
// an ordinary read, which handles failover, restores and retention.
//
// A shared_ptr must own it, because answers may arrive after its end. No I/O. Not thread-safe.
#pragma once

#include <map>
#include <optional>

#include "overlay/durable/log_caller.hpp"
#include "overlay/durable/log_window.hpp"

namespace canopy::durable {

class ReadAhead : public std::enable_shared_from_this<ReadAhead> {
 public:
  // `read` is a READ call without a position. `on_answer` is called when take() may have news.
  ReadAhead(LogCaller& caller, Call read, std::function<void()> on_answer);
  ~ReadAhead() { clear(); }
  ReadAhead(const ReadAhead&) = delete;
  ReadAhead& operator=(const ReadAhead&) = delete;

  // Takes note of a successful OPEN or ordinary READ. Nothing is fetched before the first one,
  // or after an irregularity.
  void resume(const Answer& answer);
  // Fetches from `next` towards `last`, which the log must have. `time` is Call::time. Returns
  // whether the page at `next` is here or under way.
  bool fetch(std::uint64_t next, std::uint64_t last, std::uint64_t time);
  // Returns the page at `next`, if it has arrived. It may be empty.
  std::optional<Answer> take(std::uint64_t next);
  void clear();
  // Call it once a second. A reader that has stopped drops its pages if the budget is used up.
  void tick();

 private:
  struct Range {
    std::uint64_t end = 0;   // The first position after the range.
    std::uint64_t call = 0;  // The number of its call. Answers to other calls are ignored.
    std::size_t bytes = 0;  // Its share of the budget, which is an estimate until the page arrives.
    LogWindow::Start start = {};
    std::optional<Answer> page = {};
  };
  using Ranges = std::map<std::uint64_t, Range>;  // The key is the first position.

  std::size_t page_bytes() const;
  Ranges::iterator request(std::uint64_t first, std::uint64_t end_max);
  void answered(std::uint64_t first, std::uint64_t call, Answer&& answer);
  bool is_usable(const Range& range, std::uint64_t next) const;
  void skip_to(std::uint64_t next);
  void erase(Ranges::iterator range);

  LogCaller& caller_;
  Call read_;
  const Id group_;
  const std::function<void()> on_answer_;
  Head head_;  // Pages must belong to the history that this head describes.
  bool enabled_ = false;
  Ranges ranges_;
  std::uint64_t from_ = 0;  // The chunks that end before this position have been taken.
  LogWindow window_{LogWindow::bytes_min};
  // The ratio of these decaying sums estimates the size of a message.
  double recent_bytes_ = 0;
  double recent_messages_ = 0;
  std::uint64_t calls_ = 0;
  int stopped_ticks_ = 0;  // The ticks for which the first page has been waiting for take().
};

}  // namespace canopy::durable
