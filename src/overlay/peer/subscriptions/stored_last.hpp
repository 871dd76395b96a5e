// Reads the last message of a subject from a log that stores it. On the overlay's thread.
#pragma once

#include "overlay/durable/client.hpp"

namespace canopy::node {

using OnStoredLast = std::function<void(const std::optional<wire::Multicast>&)>;

// Calls `done` once, within scribe::Config::last_timeout. It gets nothing if the log has no such
// message, does not answer, or may not be read with this token.
void find_stored_last(durable::Client& client, const wire::GroupName& log,
                      const std::string& subject, const std::string& token, OnStoredLast done);

}  // namespace canopy::node
