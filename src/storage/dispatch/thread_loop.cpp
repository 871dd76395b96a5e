#include "storage/dispatch/thread_loop.hpp"

#include <boost/asio/post.hpp>

#include "io/thread.hpp"

namespace canopy::routing {

ThreadLoop::ThreadLoop() : EventLoop("canopy-router"), Loop(context()), timers_(context()) {
  post([] { net::begin_serving_thread("canopy-router"); });
}

void ThreadLoop::stop() {
  EventLoop::stop();
  mailbox()->close();
}

bool ThreadLoop::wait_briefly(const std::future<void>& done) {
  return done.wait_for(std::chrono::milliseconds(50)) == std::future_status::ready;
}

void Worker::post(Loop::Task task) { boost::asio::post(thread_.context(), std::move(task)); }

}  // namespace canopy::routing
