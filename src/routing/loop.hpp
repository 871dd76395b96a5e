// The thread on which all of routing runs. Classes of this layer belong to it unless they say
// otherwise. Their owner stops the loop before it destroys them, so callbacks may hold references.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <stdexcept>

#include "runtime/event_loop.hpp"
#include "runtime/mailbox.hpp"
#include "runtime/timer_queue.hpp"

namespace canopy::routing {

class Interrupted : public std::runtime_error {
 public:
  Interrupted() : runtime_error("the gateway is shutting down") {}
};

class Loop {
 public:
  using Task = std::function<void()>;

  Loop();
  ~Loop() { stop(); }
  void start() { thread_.start(); }
  void stop();

  // --- On the loop ---
  void after(Duration delay, Task task) { timers_.after(delay, std::move(task)); }
  void every(Duration interval, Task task);
  // Runs after the tasks that are ready, so that their output can be batched.
  void defer(Task task);

  // --- On any thread ---
  void post(Task task) { mailbox_->post_always(std::move(task)); }
  // For callers that may outlive the loop.
  const std::shared_ptr<node::Mailbox>& mailbox() const { return mailbox_; }

  // --- On other threads, while the loop runs ---
  void run(const Task& task);
  // Starts an operation on the loop and returns its result. Throws Interrupted, in which case the
  // operation goes on: it must not refer to the caller's variables.
  template <class Result>
  Result await(std::function<void(std::function<void(Result)>)> start) {
    const auto promise = std::make_shared<std::promise<Result>>();
    std::future<Result> future = promise->get_future();
    if (interrupted_) throw Interrupted();
    post([promise, start = std::move(start)] {
      start([promise](Result result) { promise->set_value(std::move(result)); });
    });
    while (future.wait_for(std::chrono::milliseconds(50)) != std::future_status::ready)
      if (interrupted_) throw Interrupted();
    return future.get();
  }
  // Throws Interrupted.
  void pause(Duration time);
  void interrupt() { interrupted_ = true; }

 private:
  node::EventLoop thread_{"canopy-router"};
  const std::shared_ptr<node::Mailbox> mailbox_;
  node::TimerQueue timers_;
  std::atomic<bool> interrupted_ = false;
};

// A thread for calls that block. Destroying it drops the tasks that have not started.
class Worker {
 public:
  explicit Worker(const char* name) : thread_(name) { thread_.start(); }
  void post(Loop::Task task);
  void stop() { thread_.stop(); }

 private:
  node::EventLoop thread_;
};

}  // namespace canopy::routing
