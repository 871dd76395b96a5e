// SIGINT and SIGTERM for a command that runs until it is stopped.
//
// A signal ends the program within a few seconds, whatever the reader of its output does. The
// command has `stop_grace` to finish what it is doing. After that, blocking system calls are
// interrupted ten times a second, and at `stop_time_max` the program exits with status 1.
// One thread, and one object at a time.
#pragma once

#include <chrono>
#include <sys/types.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

namespace canopy::tools {

inline constexpr std::chrono::seconds stop_grace{2};
inline constexpr std::chrono::seconds stop_time_max{5};

struct StopOptions {
  // SIGHUP stops the command too, unless it is ignored. Child processes would otherwise run on.
  bool on_hangup = false;
  // Postpones the interruptions and the exit.
  std::chrono::milliseconds extra_time = {};
  // The command only reports how far it has got, and then dies of the signal.
  bool is_fatal = false;
};

// Catches the signals while it exists, and wakes the event loop at the first one.
class StopSignals {
 public:
  explicit StopSignals(boost::asio::io_context& io, StopOptions options = {});
  ~StopSignals();
  StopSignals(const StopSignals&) = delete;
  StopSignals& operator=(const StopSignals&) = delete;

 private:
  boost::asio::posix::stream_descriptor wake_;
  bool catches_hangup_ = false;
};

// The exit at `stop_time_max` kills this process group first. 0 means none.
void kill_at_forced_exit(pid_t process_group) noexcept;

// Ends the program if a signal has come under StopOptions::is_fatal.
void raise_fatal_stop_signal() noexcept;

bool stop_requested() noexcept;
// Whether the first signal came at least this long ago.
bool stop_overdue(std::chrono::milliseconds grace = stop_grace) noexcept;

}  // namespace canopy::tools
