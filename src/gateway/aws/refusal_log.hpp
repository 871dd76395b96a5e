// Logs why clients are refused. Each cause has its own rate limit, so that a flood of one kind
// neither fills the log nor hides the others. Text from clients is escaped and shortened.
// Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string_view>

#include "storage/queue/api/rate_limit.hpp"

namespace canopy::gateway {

enum class RefusalCause : std::uint8_t {
  authentication,
  authorization,
  protocol,  // malformed or oversized HTTP, a wrong method, an origin that is not allowed
  tls_handshake,
  overload,         // too many connections, or too many bytes arriving
  unavailable,      // the queue service refused the request, and counts that itself
  queue_elsewhere,  // the queue exists only in another region or account
};

class RefusalLog {
 public:
  void record(RefusalCause cause, std::string_view address, std::string_view reason);

  // Includes the refusals that were not logged, but not the last two causes.
  std::uint64_t count() const noexcept { return count_.load(std::memory_order_relaxed); }

 private:
  struct Budget {
    queue::RateLimit lines{10, 10 * queue::second_ms};
    std::uint64_t suppressed = 0;
  };

  std::atomic<std::uint64_t> count_ = 0;
  std::mutex mutex_;
  std::map<RefusalCause, Budget> budgets_;
};

}  // namespace canopy::gateway
