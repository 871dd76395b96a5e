// A clock that jumps from event to event, and routing loops that run on it in the test's thread.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include <boost/asio/executor_work_guard.hpp>

#include "storage/dispatch/loop.hpp"

namespace canopy::routing {

class VirtualLoop;

class VirtualTime {
 public:
  MonoTime now() const { return now_; }
  WallTime wall_now() const {
    return WallTime(std::chrono::milliseconds(1'700'000'000'000) +
                    std::chrono::duration_cast<std::chrono::milliseconds>(now_.time_since_epoch()));
  }
  // Tasks that are due at the same time run in the order of these calls.
  void after(Duration delay, Loop::Task task) { due_.emplace(now_ + delay, std::move(task)); }

  // Runs what the loops have ready, or else the next task.
  void step();
  void run_for(Duration time) {
    const auto over = std::make_shared<bool>(false);
    after(time, [over] { *over = true; });
    while (!*over) step();
  }
  // Returns false if the time ran out.
  bool run_until(const std::function<bool()>& condition, Duration time_max) {
    for (const MonoTime end = now_ + time_max; !condition(); run_for(std::chrono::milliseconds(50)))
      if (now_ >= end) return false;
    return true;
  }

 private:
  friend class VirtualLoop;

  MonoTime now_{std::chrono::hours(1)};
  std::multimap<MonoTime, Loop::Task> due_;
  std::vector<VirtualLoop*> loops_;
};

// Calls that block, such as await(), make time pass. They must not be made from a task.
class VirtualLoop final : private boost::asio::io_context, public Loop {
 public:
  explicit VirtualLoop(VirtualTime& time)
      : io_context(1), Loop(static_cast<io_context&>(*this)), time_(time) {
    time_.loops_.push_back(this);
  }
  ~VirtualLoop() override {
    std::erase(time_.loops_, this);
    mailbox()->close();
  }

  using Loop::post;
  using Loop::run;
  MonoTime now() const override { return time_.now(); }
  void after(Duration delay, Task task) override {
    time_.after(delay, [to = mailbox(), task = std::move(task)]() mutable {
      to->post_always(std::move(task));
    });
  }

  // As SIGSTOP, SIGCONT and SIGKILL do.
  void set_suspended(bool suspended) { suspended_ = suspended; }
  void kill() {
    killed_ = true;
    mailbox()->close();
  }
  bool is_killed() const { return killed_; }

 private:
  friend class VirtualTime;

  bool run_ready() { return !suspended_ && !killed_ && poll() > 0; }
  bool wait_briefly(const std::future<void>& done) override {
    if (killed_) throw Interrupted();
    time_.step();
    return done.wait_for(Duration()) == std::future_status::ready;
  }

  VirtualTime& time_;
  boost::asio::executor_work_guard<executor_type> work_{get_executor()};
  bool suspended_ = false;
  bool killed_ = false;
};

inline void VirtualTime::step() {
  bool ran = false;
  for (VirtualLoop* loop : loops_) ran |= loop->run_ready();
  if (ran || due_.empty()) return;
  const auto next = due_.extract(due_.begin());
  now_ = next.key();
  next.mapped()();
}

}  // namespace canopy::routing
