// The configurable limits of a gateway's queues. Plain values.
#pragma once

#include <chrono>
#include <cstddef>

namespace canopy {

// Amazon's limits, which are also the defaults.
struct QueueLimits {
  std::size_t message_bytes_max = 1'048'576;
  std::size_t batch_bytes_max = 1'048'576;
  std::size_t batch_entries_max = 10;  // also of a receive
  std::chrono::seconds visibility_timeout_max{43'200};
  std::chrono::seconds delay_max{900};
  std::chrono::seconds retention_min{60};
  std::chrono::seconds retention_max{1'209'600};
  std::chrono::seconds wait_max{20};
  std::size_t in_flight_max = 120'000;
  std::size_t in_flight_fifo_max = 120'000;
  std::size_t attributes_max = 10;  // of a message
  std::size_t tags_max = 50;
  std::chrono::seconds deduplication{300};
  std::chrono::seconds purge_interval{60};
  // After a queue's deletion, until its name can be used again. Amazon: 60 s.
  std::chrono::seconds deleted_recently{0};
  std::size_t policy_bytes_max = 8'192;
};

}  // namespace canopy
