// Keeps the addresses of seeds that are host names up to date, so that one name can stand for many
// peers. A failed lookup keeps the previous addresses. Runs on the overlay's thread.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "io/timer_queue.hpp"
#include "node/bootstrap/life_cycle.hpp"
#include "node/links/resolver.hpp"

namespace canopy::node {

class SeedResolver {
 public:
  SeedResolver(boost::asio::io_context& loop, TimerQueue& timers,
               const std::vector<std::string>& seeds, LifeCycle& life);
  ~SeedResolver() { stop(); }
  SeedResolver(const SeedResolver&) = delete;
  SeedResolver& operator=(const SeedResolver&) = delete;

  // Calls `ready` once all names have been looked up, or after a second. Without names, that
  // happens within this call.
  void start(std::function<void()> ready);
  void stop();

 private:
  static constexpr std::size_t addresses_max = 32;  // of one name
  static constexpr Duration searching_interval = std::chrono::seconds(1);
  static constexpr Duration settled_interval = std::chrono::seconds(60);

  void refresh();
  void look_up(const std::string& name);
  void report_ready();

  TimerQueue& timers_;
  LifeCycle& life_;
  net::Resolver resolver_;
  std::vector<std::string> names_;
  std::map<std::string, net::Resolver::Number> lookups_;  // in progress
  std::function<void()> ready_;
  MonoTime refreshed_{};
  TimerQueue::Entry timer_ = TimerQueue::none;
};

}  // namespace canopy::node
