#include "io/log.hpp"

#include <memory>

#include <spdlog/sinks/stdout_color_sinks.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

namespace canopy::log {
namespace {

// The logger that spdlog starts with writes to standard output, which belongs to the program.
bool is_initial(const spdlog::logger& logger) {
  return logger.name().empty() && logger.sinks().size() == 1 &&
         dynamic_cast<spdlog::sinks::stdout_color_sink_mt*>(logger.sinks().front().get()) !=
             nullptr;
}

// Never destroyed, because other threads may log while the program exits.
spdlog::sinks::sink& standard_error() {
  static auto* const sink = new spdlog::sinks::stderr_sink_mt;
  return *sink;
}

}  // namespace

void write(spdlog::level::level_enum level, fmt::string_view format, fmt::format_args args) {
  spdlog::logger* const logger = spdlog::default_logger_raw();
  if (logger == nullptr || !logger->should_log(level)) return;
  const std::string text = fmt::vformat(format, args);
  if (!is_initial(*logger)) return logger->log(level, text);
  try {
    standard_error().log(spdlog::details::log_msg("canopy", level, text));
  } catch (const spdlog::spdlog_ex&) {
    // Standard error is closed or full, so there is nowhere to report it.
  }
}

}  // namespace canopy::log
