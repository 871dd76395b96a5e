// Logs which queues have discarded messages. The first discard is logged at once, and later ones
// are summed for ten seconds. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/time.hpp"
#include "storage/queue/state/state.hpp"

namespace canopy::node {

class DiscardLog {
 public:
  void add(const queue::QueueName& name, const queue::Discards& discards);
  // When write() should be called, if there is anything to log.
  std::optional<WallTime> due() const {
    return unlogged_.empty() ? std::nullopt : std::optional(next_write_);
  }
  void write(WallTime now);

 private:
  std::map<std::string, queue::Discards> unlogged_;
  WallTime next_write_;
};

}  // namespace canopy::node
