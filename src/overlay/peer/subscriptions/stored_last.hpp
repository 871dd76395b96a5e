// Reads the last message of a subject from a log that stores it. On the overlay's thread.
#pragma once

#include "overlay/durable/client.hpp"

namespace canopy::node {

struct StoredLast {
  std::optional<wire::Multicast> message = {};
  // The log has no message of the subject, and may have had one, because it has removed messages.
  bool is_removed = false;

  bool is_known() const noexcept { return message || is_removed; }
};
using OnStoredLast = std::function<void(const StoredLast&)>;

// Calls `done` once, within `time_max`. The result is unknown if the log has never had such a
// message, does not answer, or may not be read with this token.
void find_stored_last(durable::Client& client, const wire::GroupName& log,
                      const std::string& subject, const std::string& token, Duration time_max,
                      OnStoredLast done);

}  // namespace canopy::node
