// Checks the endpoints of subscriptions. Pure functions.
#pragma once

#include <string>
#include <string_view>

namespace canopy::topic {

// Throws Rejection.
void check_endpoint(const std::string& protocol, const std::string& endpoint, bool fifo_topic);

// Replaces the password of a URL with "****".
std::string without_password(std::string endpoint);

}  // namespace canopy::topic
