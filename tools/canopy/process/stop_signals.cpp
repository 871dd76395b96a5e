#include "canopy/process/stop_signals.hpp"

#include <atomic>
#include <cerrno>
#include <csignal>
#include <sys/eventfd.h>
#include <sys/time.h>

#include <unistd.h>

namespace canopy::tools {
namespace {

constexpr suseconds_t interrupt_interval_us = 100'000;

std::atomic<int> stop_wake_descriptor = -1;
std::atomic<std::chrono::milliseconds> stop_extra_time{};
std::atomic<pid_t> stop_process_group = 0;
std::atomic<bool> stop_is_fatal = false;
std::atomic<int> stop_signal_number = 0;
std::atomic<std::chrono::steady_clock::time_point> stop_requested_at{};
static_assert(decltype(stop_requested_at)::is_always_lock_free);

void on_stop_signal(int signal) {
  if (stop_requested()) return;
  const int saved = errno;
  stop_signal_number = signal;
  stop_requested_at = std::chrono::steady_clock::now();
  const auto first = std::chrono::ceil<std::chrono::seconds>(stop_grace + stop_extra_time.load());
  const itimerval interrupts{{0, interrupt_interval_us}, {first.count(), 0}};
  ::setitimer(ITIMER_REAL, &interrupts, nullptr);
  ::eventfd_write(stop_wake_descriptor, 1);
  errno = saved;
}

void on_stop_alarm(int /*signal*/) {
  if (!stop_overdue(stop_time_max + stop_extra_time.load())) return;
  if (const pid_t group = stop_process_group; group > 0) ::kill(-group, SIGKILL);
  ::_exit(1);
}

void set_signal_handler(int signal, void (*handler)(int), int flags) {
  struct sigaction action {};
  action.sa_handler = handler;
  action.sa_flags = flags;
  sigfillset(&action.sa_mask);
  ::sigaction(signal, &action, nullptr);
}

}  // namespace

StopSignals::StopSignals(boost::asio::io_context& io, StopOptions options)
    : wake_(io, ::eventfd(0, EFD_CLOEXEC)) {
  stop_extra_time = options.extra_time;
  stop_is_fatal = options.is_fatal;
  stop_wake_descriptor = wake_.native_handle();
  wake_.async_wait(boost::asio::posix::stream_descriptor::wait_read,
                   [](boost::system::error_code) {});
  set_signal_handler(SIGALRM, on_stop_alarm, 0);
  for (const int signal : {SIGINT, SIGTERM}) set_signal_handler(signal, on_stop_signal, SA_RESTART);
  struct sigaction hangup {};
  ::sigaction(SIGHUP, nullptr, &hangup);
  catches_hangup_ = options.on_hangup && hangup.sa_handler != SIG_IGN;
  if (catches_hangup_) set_signal_handler(SIGHUP, on_stop_signal, SA_RESTART);
}

StopSignals::~StopSignals() {
  // A second signal must not change the exit status of a command that is already stopping.
  if (stop_requested()) return;
  for (const int signal : {SIGINT, SIGTERM}) set_signal_handler(signal, SIG_DFL, 0);
  if (catches_hangup_) set_signal_handler(SIGHUP, SIG_DFL, 0);
}

void kill_at_forced_exit(pid_t process_group) noexcept { stop_process_group = process_group; }

void raise_fatal_stop_signal() noexcept {
  if (!stop_is_fatal || !stop_requested()) return;
  set_signal_handler(stop_signal_number, SIG_DFL, 0);
  ::kill(::getpid(), stop_signal_number);
}

bool stop_requested() noexcept {
  return stop_requested_at.load() != std::chrono::steady_clock::time_point();
}

bool stop_overdue(std::chrono::milliseconds grace) noexcept {
  return stop_requested() && std::chrono::steady_clock::now() - stop_requested_at.load() >= grace;
}

}  // namespace canopy::tools
