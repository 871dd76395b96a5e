#include "gateway/aws/refusal_log.hpp"

#include <chrono>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/text/excerpt.hpp"
#include "io/log.hpp"

namespace canopy::gateway {

void RefusalLog::record(RefusalCause cause, std::string_view address, std::string_view reason) {
  if (cause != RefusalCause::unavailable && cause != RefusalCause::queue_elsewhere)
    count_.fetch_add(1, std::memory_order_relaxed);
  std::uint64_t suppressed = 0;
  {
    const std::lock_guard lock(mutex_);
    Budget& budget = budgets_[cause];
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    if (!budget.lines.admit(now / std::chrono::milliseconds(1))) {
      ++budget.suppressed;
      return;
    }
    suppressed = std::exchange(budget.suppressed, 0);
  }
  constexpr std::size_t reason_bytes_max = 1'024;
  std::string line = printable_excerpt(reason, reason_bytes_max);
  if (suppressed > 0) line += fmt::format(" ({} similar refusals were not logged)", suppressed);
  log::warn("gateway: refused {}: {}", address.empty() ? "a local client" : address, line);
}

}  // namespace canopy::gateway
