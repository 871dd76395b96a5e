// The size of the durable groups that a gateway serves and the lag of their consumers, for
// monitoring. The report is bounded, and names no group whose access list restricts joining.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include <canopy/message.hpp>

namespace canopy::durable {
class Inventory;
}

namespace canopy::node {

struct LogUsage {
  static constexpr std::size_t named_max = 1000;

  struct Log {
    GroupName group;
    std::string pool;
    std::uint64_t bytes = 0;
    std::uint64_t messages = 0;
  };
  struct Consumer {
    GroupName group;
    std::string pool;
    std::string name;
    std::uint64_t behind = 0;
    std::uint64_t expired = 0;
    std::uint64_t last = 0;  // the position of the log's latest message
  };

  std::vector<Log> logs;            // the largest
  std::vector<Consumer> consumers;  // those furthest behind
  Log other_logs;                   // the sums over the rest
  Consumer other_consumers;         // the maxima over the rest
  std::uint64_t log_count = 0;
  bool failed = false;  // some logs could not be read
};

// For the overlay's thread.
void measure_logs(durable::Inventory& inventory, std::function<void(LogUsage)> done);

}  // namespace canopy::node
