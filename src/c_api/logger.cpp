// Passes the library's log to the application's callback. That runs on a thread of its own, so a
// slow one, or one that waits for an interpreter's lock, cannot stall a node.
#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>

#include "base/process.hpp"
#include "c_api/call.hpp"
#include "io/log.hpp"
#include "io/signal_guard.hpp"

namespace canopy::c_api {
namespace {

using Level = spdlog::level::level_enum;
static_assert(int{CANOPY_LOG_DEBUG} == Level::debug && int{CANOPY_LOG_ERROR} == Level::err);

constexpr std::size_t waiting_log_lines_max = 4096;

// These outlast a fork(), unlike the queue and its thread.
std::atomic<canopy_logger> log_callback = nullptr;
std::atomic<void*> log_context = nullptr;

class LogQueue {
 public:
  void push(Level level, std::string_view text) {
    const std::lock_guard lock(mutex_);
    if (!std::exchange(has_thread_, true)) {
      const node::SignalGuard guard;
      std::thread([this] { run(); }).detach();
    }
    lines_.size() < waiting_log_lines_max ? void(lines_.emplace_back(level, text))
                                          : void(++dropped_);
    changed_.notify_one();
  }

  // The callback may call this too.
  void replace(canopy_logger callback, void* context) {
    const std::lock_guard lock(calling_);
    log_context = context;
    log_callback = callback;
  }

 private:
  [[noreturn]] void run() {
    ::pthread_setname_np(::pthread_self(), "canopy-log");
    for (std::unique_lock lock(mutex_);; lock.lock()) {
      changed_.wait(lock, [this] { return !lines_.empty(); });
      auto lines = std::exchange(lines_, {});
      if (dropped_ != 0)
        lines.emplace_back(Level::warn,
                           fmt::format("{} log lines were dropped", std::exchange(dropped_, 0)));
      lock.unlock();
      for (const auto& [level, text] : lines) {
        const std::lock_guard calling(calling_);
        if (const canopy_logger callback = log_callback)
          callback(log_context, level, text.c_str());
        else if (level >= Level::warn)
          log::write_to_standard_error(level, text);
      }
    }
  }

  std::recursive_mutex calling_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::pair<Level, std::string>> lines_;
  std::uint64_t dropped_ = 0;
  bool has_thread_ = false;
};

void handle_log_line(Level level, std::string_view text) {
  log_callback == nullptr ? log::write_to_standard_error(level, text)
                          : per_process<LogQueue>().push(level, text);
}

[[maybe_unused]] const bool log_is_redirected =
    (log::set_handler(handle_log_line, Level::warn), true);

}  // namespace
}  // namespace canopy::c_api

int canopy_set_logger(canopy_logger logger, void* context, int level) {
  using namespace canopy::c_api;
  return guarded([&] {
    if (level < CANOPY_LOG_DEBUG || level > CANOPY_LOG_ERROR)
      throw CallError(CANOPY_INVALID,
                      "the level must be from CANOPY_LOG_DEBUG to CANOPY_LOG_ERROR");
    canopy::per_process<LogQueue>().replace(logger, context);
    canopy::log::set_handler(handle_log_line, static_cast<Level>(level));
  });
}
