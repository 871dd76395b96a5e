// The clocks, randomness and threads of an Env on an Asio event loop. Subclasses add the groups.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/thread_pool.hpp>

#include "overlay/files/env.hpp"

namespace canopy::files {

class LoopEnv : public Env {
 public:
  LoopEnv(boost::asio::io_context& loop, Locality locality)
      : Env(std::move(locality)), loop_(loop) {}
  // Waits for the offloaded work, so that no installation is cut short.
  ~LoopEnv() override { worker_.join(); }

  MonoTime now() const override;
  WallTime wall_time() const override;
  std::string random_bytes(std::size_t count) override;
  void post(Task task) override;
  void offload(Task work, Done done) override;

 private:
  boost::asio::io_context& loop_;
  boost::asio::thread_pool worker_{1};
};

}  // namespace canopy::files
