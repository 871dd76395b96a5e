// Counts a node's unacknowledged publishes. Thread-safe.
#pragma once

#include <condition_variable>
#include <map>
#include <mutex>

#include "c_api/call.hpp"

namespace canopy::c_api {

class PublishWindow {
 public:
  struct Ticket {
    std::uint64_t round = 0;  // a flush ends one
    std::size_t bytes = 0;
  };

  explicit PublishWindow(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  // Waits for room. Returns nothing at the timeout, and throws once it is closed.
  std::optional<Ticket> enter(std::size_t bytes, int timeout_ms);
  // For a caller who waits for the message itself, and so needs no limit.
  Ticket enter_at_once();
  void leave(const Ticket& ticket);
  // Returns 0 once all earlier messages have left, and else the number in the window. `mark` is
  // that of canopy_flush().
  std::size_t flush(const Deadline& deadline, std::uint64_t* mark);
  void close();

 private:
  Ticket add(std::size_t bytes);

  const std::size_t bytes_max_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<std::uint64_t, std::size_t> rounds_;  // the number of open messages in each
  std::uint64_t round_ = 1;
  std::size_t messages_ = 0;
  std::size_t bytes_ = 0;
  bool closed_ = false;
};

}  // namespace canopy::c_api
