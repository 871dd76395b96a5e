#include "storage/dispatch/loop.hpp"

#include <boost/asio/post.hpp>

namespace canopy::routing {

Loop::Loop(boost::asio::io_context& context)
    : context_(context),
      mailbox_(std::make_shared<node::Mailbox>(context, node::Mailbox::Limits())) {}

void Loop::every(Duration interval, Task task) {
  after(interval, [this, interval, task = std::move(task)] {
    task();
    every(interval, task);
  });
}

void Loop::defer(Task task) { boost::asio::post(context_, std::move(task)); }

void Loop::run(const Task& task) {
  const auto done = std::make_shared<std::promise<void>>();
  const std::future<void> future = done->get_future();
  post([&task, done] {
    task();
    done->set_value();
  });
  while (!wait_briefly(future)) {
  }
}

void Loop::pause(Duration time) {
  await<bool>([this, time](const auto& done) { after(time, [done] { done(true); }); });
}

}  // namespace canopy::routing
