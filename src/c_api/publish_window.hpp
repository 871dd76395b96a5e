// Counts a node's unacknowledged publishes, and remembers their failures for a flush. Thread-safe.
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
  void leave(const Ticket& ticket, const boost::system::error_code& error, std::string_view group);
  // Returns the code for canopy_flush().
  int flush(const Deadline& deadline, std::uint64_t* mark, std::uint64_t* failures);
  void close();

 private:
  const std::size_t bytes_max_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<std::uint64_t, std::size_t> rounds_;  // the number of open messages in each
  std::uint64_t round_ = 1;
  std::size_t messages_ = 0;
  std::size_t bytes_ = 0;
  std::uint64_t failures_ = 0;
  std::optional<CallError> first_failure_;
  bool closed_ = false;
};

}  // namespace canopy::c_api
