// The queues that the configuration declares: parsing, checking and creating them.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <canopy/gateway.hpp>

#include "storage/partition/service.hpp"

namespace canopy::node {

// Parses "NAME ATTRIBUTE=VALUE ...". A value that is a JSON object may contain white space.
std::optional<GatewayQueue> parse_queue(std::string_view text);

// Creates the queues, or updates their attributes. Their order does not matter. Throws StartError.
void declare_queues(gateway::Service& service, const GatewayOptions& options);

// Declares the queues in a temporary in-memory service and returns the error message, if any. With
// `has_stored_queues`, dead-letter queues that are not declared are assumed to exist.
std::string problem_with_declared_queues(const GatewayOptions& options, bool has_stored_queues);

}  // namespace canopy::node
