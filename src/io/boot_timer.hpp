// A timer that follows the machine's boot clock (io/clock.hpp), also while the
// machine sleeps. One of an event loop, used on its thread.
#pragma once

#include <functional>
#include <memory>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

#include "io/clock.hpp"
#include "io/timer.hpp"

namespace canopy::node {

class BootTimer final : public Timer {
 public:
  // Throws boost::system::system_error if the system gives no timer.
  explicit BootTimer(boost::asio::io_context& loop);
  BootTimer(const BootTimer&) = delete;
  BootTimer& operator=(const BootTimer&) = delete;
  ~BootTimer() override;

  MonoTime now() const override { return net::mono_now(); }
  WallTime wall_now() const override { return net::wall_now(); }
  void start(std::function<void()> expired) override;
  void set(MonoTime deadline) override;
  void stop() override;

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace canopy::node
