// Calls at points in time, all by one Timer, whose clocks it passes on.
//
// Calls due at the same time run in the order in which they were set, never
// within at(). One thread, the loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include <boost/asio/io_context.hpp>

#include "base/time.hpp"
#include "io/boot_timer.hpp"
#include "io/clock.hpp"

namespace canopy::node {

class TimerQueue {
 public:
  using Call = std::function<void()>;
  using Entry = std::pair<MonoTime, std::uint64_t>;  // names a call that waits

  // Names no call.
  static constexpr Entry none{never, 0};

  explicit TimerQueue(std::unique_ptr<Timer> timer);
  explicit TimerQueue(boost::asio::io_context& loop)
      : TimerQueue(std::make_unique<BootTimer>(loop)) {}
  TimerQueue(const TimerQueue&) = delete;
  TimerQueue& operator=(const TimerQueue&) = delete;

  MonoTime now() const { return timer_->now(); }
  WallTime wall_now() const { return timer_->wall_now(); }

  Entry at(MonoTime deadline, Call call);
  Entry after(Duration span, Call call) { return at(now() + span, std::move(call)); }
  // For a chore that may be a second late. It runs along with another call, if one is due by then.
  Entry around(Duration span, Call call);

  // Nothing happens if it has run, or is none.
  void cancel(const Entry& entry);
  // Keeps the system timer from expiring for calls that were cancelled. It costs a system call.
  void skip_cancelled();
  // No further call runs, and the queue no longer keeps its loop running.
  void stop() { timer_->stop(); }

 private:
  MonoTime next_deadline() const;
  void run_due(std::map<Entry, Call>& calls, MonoTime now, std::uint64_t last);
  void expire();
  void arm();

  std::map<Entry, Call> calls_;
  std::map<Entry, Call> chores_;
  std::uint64_t last_ = 0;
  MonoTime armed_ = never;
  const std::unique_ptr<Timer> timer_;
};

}  // namespace canopy::node
