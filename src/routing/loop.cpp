#include "routing/loop.hpp"

#include <boost/asio/post.hpp>

#include "net/thread.hpp"

namespace canopy::routing {

Loop::Loop()
    : mailbox_(std::make_shared<node::Mailbox>(thread_.context(), node::Mailbox::Limits())),
      timers_(thread_.context()) {
  post([] { net::begin_serving_thread("canopy-router"); });
}

void Loop::stop() {
  thread_.stop();
  mailbox_->close();
}

void Loop::every(Duration interval, Task task) {
  after(interval, [this, interval, task = std::move(task)] {
    task();
    every(interval, task);
  });
}

void Loop::defer(Task task) { boost::asio::post(thread_.context(), std::move(task)); }

void Loop::run(const Task& task) {
  const auto done = std::make_shared<std::promise<void>>();
  const std::future<void> future = done->get_future();
  post([&task, done] {
    task();
    done->set_value();
  });
  future.wait();
}

void Loop::pause(Duration time) {
  await<bool>([this, time](const auto& done) { after(time, [done] { done(true); }); });
}

void Worker::post(Loop::Task task) { boost::asio::post(thread_.context(), std::move(task)); }

}  // namespace canopy::routing
