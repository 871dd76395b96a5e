// Translates JetStream's Nats-Expected-* headers into the condition of an append, and a log's
// refusals into JetStream's errors. Pure functions.
#pragma once

#include <string>
#include <string_view>

#include <boost/system/error_code.hpp>

#include <canopy/publish.hpp>

namespace canopy::clients::nats {

// Returns an encoded durable::Condition, or nothing if the message expects nothing.
std::string condition_of(std::string_view subject, std::string_view header_block);

// The answer to a conditional publish that a log has refused; empty for any other outcome.
std::string refusal_of_condition(std::string_view subject, boost::system::error_code error,
                                 const PublishResult& result);

}  // namespace canopy::clients::nats
