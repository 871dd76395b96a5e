// What a client of the control socket has processed, as it reports itself. The client's
// subscriptions share it, and use it in place of what has left their queues. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>

namespace canopy::detail {

struct ClientProgress {
  std::atomic<std::uint64_t> consumed = 0;  // by wire::flow_bytes()
  std::atomic<std::uint64_t> messages = 0;  // queued for the client in all
  std::atomic<std::uint32_t> anycasts = 0;  // queued or sent, and not yet processed

  // Set before it is shared. 0 means no limit.
  std::uint64_t messages_max = 0;
  std::uint32_t prefetch = 0;

  bool wants_anycast() const noexcept {
    return (messages_max == 0 || messages < messages_max) && (prefetch == 0 || anycasts < prefetch);
  }
};

}  // namespace canopy::detail
