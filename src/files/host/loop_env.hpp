// The clocks, randomness and threads of an Env on an Asio event loop. Subclasses add the groups.
#pragma once

#include <condition_variable>
#include <mutex>

#include <boost/asio/io_context.hpp>
#include <boost/asio/thread_pool.hpp>

#include "files/env.hpp"

namespace canopy::files {

class LoopEnv : public Env {
 public:
  // It fills in Locality::machine.
  LoopEnv(boost::asio::io_context& loop, Locality locality);
  // Waits for the offloaded work, so that no installation is cut short.
  ~LoopEnv() override;

  MonoTime now() const override;
  WallTime wall_time() const override;
  std::string random_bytes(std::size_t count) override;
  void post(Task task) override;
  void offload(Task work, Done done) override;
  void parallel(Task work, Done done) override;
  std::size_t threads() const override { return threads_; }

 private:
  void run_job(const char* thread_name, Task work, Done done);

  boost::asio::io_context& loop_;
  const std::size_t threads_;
  std::mutex mutex_;
  std::condition_variable has_room_;
  std::size_t pool_jobs_ = 0;
  std::optional<boost::asio::thread_pool> worker_;
  std::optional<boost::asio::thread_pool> pool_;
};

}  // namespace canopy::files
