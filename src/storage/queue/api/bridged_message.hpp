// What a bridge adds to a message, and how to get the published payload back. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/base64.hpp"
#include "base/text/own_headers.hpp"

namespace canopy::queue {

inline constexpr const char* encoding_attribute = "canopy.encoding";
inline constexpr const char* position_attribute = "canopy.position";
inline constexpr const char* message_group_attribute = "canopy.message-group";
// A body cannot be empty, and common base64 decoders skip line feeds.
inline constexpr std::string_view encoded_empty_payload = "\n";
// Ends the stored group name of a bridge that takes keys as message groups.
inline constexpr std::string_view by_key_suffix = "\n\nkey";

// These count against no limit of a queue.
inline bool is_bridge_attribute(std::string_view name) {
  return name == "canopy.group" || name == "canopy.publisher" || name == "canopy.incarnation" ||
         name == "canopy.sequence" || name == position_attribute || name == encoding_attribute ||
         name == message_group_attribute || name == key_header || name == trail_header;
}

inline std::string encode_payload(std::string_view payload) {
  return payload.empty() ? std::string(encoded_empty_payload) : to_base64(payload);
}

inline std::optional<std::string> decode_payload(std::string_view body) {
  return body == encoded_empty_payload ? std::string() : from_base64(body);
}

}  // namespace canopy::queue
