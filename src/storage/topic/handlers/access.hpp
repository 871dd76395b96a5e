// Decides whether a caller may act on a topic, by the same rules as for queues: the owner's account
// may do what the policy does not deny, and other accounts need an Allow.
#pragma once

#include <string>
#include <string_view>

#include "storage/topic/api/call.hpp"
#include "storage/topic/state/topic.hpp"

namespace canopy::topic {

// Throws AuthorizationError.
void authorize(const Topic& topic, const Request& request);

Rejection not_authorized(const queue::Caller& caller, std::string_view action,
                         const std::string& resource);
std::string principal_of(const queue::Caller& caller, const std::string& resource);

// Whether a topic's policy can grant the action to another account.
bool is_grantable(std::string_view action);

// The attribute Policy, or Amazon's default policy if it is not set.
std::string policy_text(const Topic& topic);

}  // namespace canopy::topic
