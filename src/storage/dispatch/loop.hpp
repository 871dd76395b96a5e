// The event loop on which all of routing runs, and its only source of time. Classes of this layer
// belong to it unless they say otherwise. Their owner stops the loop before it destroys them, so
// callbacks may hold references.
//
// A gateway uses thread_loop.hpp. Tests use a loop in virtual time.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <stdexcept>

#include "base/time.hpp"
#include "io/mailbox.hpp"

namespace canopy::routing {

class Interrupted : public std::runtime_error {
 public:
  Interrupted() : runtime_error("the gateway is shutting down") {}
};

class Loop {
 public:
  using Task = std::function<void()>;

  virtual ~Loop() = default;

  // --- On the loop ---
  virtual void after(Duration delay, Task task) = 0;
  void every(Duration interval, Task task);
  // Runs after the tasks that are ready, so that their output can be batched.
  void defer(Task task);

  // --- On any thread ---
  virtual MonoTime now() const = 0;
  void post(Task task) { mailbox_->post_always(std::move(task)); }
  // For callers that may outlive the loop.
  const std::shared_ptr<node::Mailbox>& mailbox() const { return mailbox_; }

  // --- On other threads, while the loop runs ---
  void run(const Task& task);
  // Starts an operation on the loop and returns its result. Throws Interrupted, in which case the
  // operation goes on: it must not refer to the caller's variables.
  template <class Result>
  Result await(std::function<void(std::function<void(Result)>)> start) {
    struct Shared {
      std::optional<Result> result;
      std::promise<void> done;
    };
    const auto shared = std::make_shared<Shared>();
    const std::future<void> done = shared->done.get_future();
    if (interrupted_) throw Interrupted();
    post([shared, start = std::move(start)] {
      start([shared](Result result) {
        shared->result.emplace(std::move(result));
        shared->done.set_value();
      });
    });
    while (!wait_briefly(done))
      if (interrupted_) throw Interrupted();
    return *std::move(shared->result);
  }
  // Throws Interrupted.
  void pause(Duration time);
  void interrupt() { interrupted_ = true; }

 protected:
  // The derived class runs the context, and closes the mailbox before the context goes.
  explicit Loop(boost::asio::io_context& context);

 private:
  // Lets the loop make progress. Returns whether `done` is ready.
  virtual bool wait_briefly(const std::future<void>& done) = 0;

  boost::asio::io_context& context_;
  const std::shared_ptr<node::Mailbox> mailbox_;
  std::atomic<bool> interrupted_ = false;
};

}  // namespace canopy::routing
