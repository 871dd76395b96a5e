#include "sim/clients/virtual_loop.hpp"

#include <boost/asio/post.hpp>

#include "sim/cluster/peer_process.hpp"

namespace canopy::sim {
namespace {

class VirtualTimer final : public node::Timer {
 public:
  explicit VirtualTimer(VirtualLoop& loop) : loop_(loop) {}

  MonoTime now() const override { return loop_.cluster().now(); }
  WallTime wall_now() const override { return wall_time_at(now()); }
  void start(std::function<void()> expired) override { expired_ = std::move(expired); }

  void set(MonoTime deadline) override {
    alarm_.reset();
    if (deadline == never || !expired_) return;
    alarm_ = std::make_shared<std::function<void()>>(expired_);
    loop_.after(std::max(deadline - now(), Duration()), [weak = std::weak_ptr(alarm_)] {
      if (const auto alarm = weak.lock()) (*alarm)();
    });
  }

  void stop() override {
    expired_ = nullptr;
    alarm_.reset();
  }

 private:
  VirtualLoop& loop_;
  std::function<void()> expired_;
  std::shared_ptr<std::function<void()>> alarm_;  // replacing it cancels its task
};

}  // namespace

void VirtualLoop::after(Duration delay, std::function<void()> task) {
  cluster_.after(delay, [weak = weak_from_this(), task = std::move(task)] {
    if (const auto loop = weak.lock()) boost::asio::post(loop->context_, task);
  });
}

std::unique_ptr<node::Timer> VirtualLoop::make_timer() {
  return std::make_unique<VirtualTimer>(*this);
}

bool VirtualLoop::poll() {
  context_.restart();
  return context_.poll() != 0;
}

}  // namespace canopy::sim
