// Decides whether a caller may perform an action on a queue.
//
// The owner's account may do everything that the policy does not explicitly deny. Other accounts
// need an Allow. Local callers, and all callers under Limits::relaxed_policies, can choose their
// identity freely: for them the owner is never denied, and PolicyRules::relaxed may also allow.
#pragma once

#include <optional>
#include <string_view>

#include "storage/queue/api/actions.hpp"
#include "storage/queue/api/limits.hpp"
#include "storage/queue/state/queue.hpp"

namespace canopy::queue {

// Returns the AccessDenied error, or nothing if the action is allowed.
std::optional<Error> check_access(const Queue& queue, const Caller& caller, std::string_view action,
                                  Millis now, const Limits& limits);

}  // namespace canopy::queue
