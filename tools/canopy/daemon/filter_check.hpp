// Checks a --filter against the names that a durable group stores.
#pragma once

#include <canopy/subscription.hpp>

#include "canopy/daemon/context.hpp"

namespace canopy::tools {

// Warns if no message of the group can match. It says nothing unless the group's storage answers
// within two seconds.
void warn_of_idle_filter(Context& context, const std::string& group, const std::string& token,
                         const std::string& filter);

// Says if the command's consumer has another filter, or none stored yet. The daemon refuses a
// filter that would skip the consumer's messages.
void warn_of_changed_filter(Context& context, const std::string& group, const JoinOptions& command);

}  // namespace canopy::tools
