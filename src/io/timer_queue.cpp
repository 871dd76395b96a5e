#include "io/timer_queue.hpp"

#include <algorithm>

#include "base/assert.hpp"

namespace canopy::node {
namespace {

constexpr Duration chore_delay_max = std::chrono::milliseconds(1100);  // beyond a heartbeat

}  // namespace

TimerQueue::TimerQueue(std::unique_ptr<Timer> timer) : timer_(std::move(timer)) {
  timer_->start([this] { expire(); });
}

TimerQueue::Entry TimerQueue::at(MonoTime deadline, Call call) {
  CANOPY_ASSERT(deadline != never);
  Entry entry{deadline, ++last_};
  calls_.emplace(entry, std::move(call));
  arm();
  return entry;
}

TimerQueue::Entry TimerQueue::around(Duration span, Call call) {
  Entry entry{now() + span, ++last_};
  chores_.emplace(entry, std::move(call));
  arm();
  return entry;
}

void TimerQueue::cancel(const Entry& entry) {
  // The system timer stays as it is: expiring for nothing is cheaper than setting it twice.
  if (calls_.erase(entry) == 0) chores_.erase(entry);
}

void TimerQueue::skip_cancelled() {
  if (const MonoTime next = next_deadline(); next > armed_) timer_->set(armed_ = next);
}

MonoTime TimerQueue::next_deadline() const {
  return std::min(calls_.empty() ? never : calls_.begin()->first.first,
                  chores_.empty() ? never : chores_.begin()->first.first + chore_delay_max);
}

void TimerQueue::expire() {
  armed_ = never;
  const MonoTime now = timer_->now();
  const std::uint64_t last = last_;  // calls set from here on have to wait
  run_due(calls_, now, last);
  run_due(chores_, now, last);
  arm();
}

void TimerQueue::run_due(std::map<Entry, Call>& calls, MonoTime now, std::uint64_t last) {
  auto next = calls.begin();
  while (next != calls.end() && next->first.first <= now) {
    if (next->first.second > last) {
      ++next;
      continue;
    }
    Call call = std::move(next->second);
    calls.erase(next);
    call();
    next = calls.begin();  // the call may have changed anything
  }
}

void TimerQueue::arm() {
  if (const MonoTime next = next_deadline(); next < armed_) timer_->set(armed_ = next);
}

}  // namespace canopy::node
