// The topics and subscriptions that the configuration declares: parsing, checking and creating
// them.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <canopy/gateway.hpp>

#include "storage/partition/service.hpp"

namespace canopy::node {

// Parses "NAME ATTRIBUTE=VALUE ...".
std::optional<GatewayTopic> parse_topic(std::string_view text);
// Parses "TOPIC PROTOCOL ENDPOINT ATTRIBUTE=VALUE ...".
std::optional<GatewaySubscription> parse_subscription(std::string_view text);

// Creates them, or updates their attributes. Logs subscriptions that cannot deliver. Throws
// StartError.
void declare_topics(gateway::Service& service, const GatewayOptions& options);

// Declares them in a temporary in-memory service, which delivers nothing, and returns the error
// message, if any. With `has_stored_topics`, undeclared topics are assumed to exist. With `warns`,
// it logs the subscriptions to which the declared queues would deliver nothing.
std::string problem_with_declared_topics(GatewayOptions options, bool has_stored_topics,
                                         bool warns = false);

}  // namespace canopy::node
