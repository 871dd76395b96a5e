// What a message of a queue or topic becomes in a group. This is the inverse of
// storage/queue/format/multicast_entry.hpp. A pure function.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <canopy/message.hpp>

#include "storage/queue/api/actions.hpp"
#include "storage/queue/api/bridged_message.hpp"

namespace canopy::detail {

// Appends the attributes to `headers`. A body that a bridge has encoded gets its payload back.
inline Payload group_content(std::string_view body, const queue::MessageAttributes& attributes,
                             const std::optional<std::string>& message_group, Headers& headers) {
  std::optional<std::string> decoded;
  for (const auto& [name, attribute] : attributes) {
    if (name == queue::encoding_attribute && attribute.value == "base64") {
      decoded = queue::decode_payload(body);
      if (decoded) continue;
    }
    headers.emplace_back(name, attribute.value);
  }
  // A bridge with --by-key turns this into the message group again.
  if (message_group && !attributes.contains(std::string(key_header)))
    headers.emplace_back(key_header, *message_group);
  return Payload(decoded ? std::string_view(*decoded) : body);
}

}  // namespace canopy::detail
