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

// "EPOCH-SEQUENCE", and ".CURSOR" in base64url if there is one.
std::string format_position(const StreamPosition& position, std::string_view cursor = {});
std::optional<StreamPosition> parse_position(std::string_view text);

}  // namespace canopy::clients
