// The threads of routing in a real gateway: the loop, and workers for calls that block.
#pragma once

#include "io/event_loop.hpp"
#include "io/timer_queue.hpp"
#include "storage/dispatch/loop.hpp"

namespace canopy::routing {

// The thread is a base class because Loop's constructor needs its context.
class ThreadLoop final : private node::EventLoop, public Loop {
 public:
  ThreadLoop();
  ~ThreadLoop() override { stop(); }

  using EventLoop::start;
  void stop();

  void after(Duration delay, Task task) override { timers_.after(delay, std::move(task)); }
  MonoTime now() const override { return net::mono_now(); }

 private:
  bool wait_briefly(const std::future<void>& done) override;

  node::TimerQueue timers_;
};

// Destroying a worker drops the tasks that have not started.
class Worker {
 public:
  explicit Worker(const char* name) : thread_(name) { thread_.start(); }
  void post(Loop::Task task);
  void stop() { thread_.stop(); }

 private:
  node::EventLoop thread_;
};

}  // namespace canopy::routing
