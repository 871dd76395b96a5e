// Message ids and stream positions as text. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <canopy/message.hpp>

namespace canopy::clients {

// "PUBLISHER-INCARNATION-SEQUENCE"
std::string format_id(const MessageId& id);
std::optional<MessageId> parse_id(std::string_view text);

// "EPOCH-SEQUENCE"
std::string format_position(const StreamPosition& position);
std::optional<StreamPosition> parse_position(std::string_view text);

}  // namespace canopy::clients
