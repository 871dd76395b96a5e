#include "io/log.hpp"

#include <atomic>
#include <cstdio>
#include <memory>

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/stdout_color_sinks.h>
#include <spdlog/spdlog.h>

#include "base/process.hpp"

namespace canopy::log {
namespace {

std::atomic<Handler> log_handler = nullptr;
std::atomic<spdlog::level::level_enum> handler_level = spdlog::level::info;
std::atomic<const std::shared_ptr<spdlog::logger>*> logger_at_exit = nullptr;

// A node may log after exit() has destroyed spdlog's registry. This object is constructed after the
// registry, and so is destroyed just before it.
struct LoggerRescue {
  LoggerRescue() { spdlog::default_logger_raw(); }
  ~LoggerRescue() { logger_at_exit = &immortal(spdlog::default_logger()); }
};
const LoggerRescue logger_rescue;

// The logger that spdlog starts with writes to standard output, which belongs to the program.
bool is_initial(const spdlog::logger& logger) {
  return logger.name().empty() && logger.sinks().size() == 1 &&
         dynamic_cast<spdlog::sinks::stdout_color_sink_mt*>(logger.sinks().front().get()) !=
             nullptr;
}

}  // namespace

void set_handler(Handler handler, spdlog::level::level_enum level) noexcept {
  handler_level = level;
  log_handler = handler;
}

void write_to_standard_error(spdlog::level::level_enum level, std::string_view text) {
  spdlog::memory_buf_t line;
  spdlog::pattern_formatter().format(spdlog::details::log_msg("canopy", level, text), line);
  // If standard error is closed or full, there is nowhere to report it.
  std::fwrite(line.data(), 1, line.size(), stderr);
  std::fflush(stderr);
}

void write(spdlog::level::level_enum level, fmt::string_view format, fmt::format_args args) {
  if (const Handler handler = log_handler) {
    if (level >= handler_level) handler(level, fmt::vformat(format, args));
    return;
  }
  const auto* rescued = logger_at_exit.load();
  spdlog::logger* const logger = rescued != nullptr ? rescued->get() : spdlog::default_logger_raw();
  if (logger == nullptr || !logger->should_log(level)) return;
  const std::string text = fmt::vformat(format, args);
  is_initial(*logger) ? write_to_standard_error(level, text) : logger->log(level, text);
}

}  // namespace canopy::log
