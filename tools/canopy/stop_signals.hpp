// SIGINT and SIGTERM for a command that runs until it is stopped.
//
// A signal ends the program within a few seconds, whatever the reader of its output does. The
// command has `stop_grace` to finish what it is doing. After that, blocking system calls are
// interrupted ten times a second, and at `stop_time_max` the program exits with status 1.
// One thread, and one object at a time.
#pragma once

#include <chrono>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

namespace canopy::tools {

inline constexpr std::chrono::seconds stop_grace{2};
inline constexpr std::chrono::seconds stop_time_max{5};

// Catches the signals while it exists, and wakes the event loop at the first one.
class StopSignals {
 public:
  explicit StopSignals(boost::asio::io_context& io);
  ~StopSignals();
  StopSignals(const StopSignals&) = delete;
  StopSignals& operator=(const StopSignals&) = delete;

 private:
  boost::asio::posix::stream_descriptor wake_;
};

bool stop_requested() noexcept;
// Whether the first signal came at least this long ago.
bool stop_overdue(std::chrono::milliseconds grace = stop_grace) noexcept;

}  // namespace canopy::tools
