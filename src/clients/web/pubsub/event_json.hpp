// The JSON form of subscription events. No result contains a line break. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include <canopy/message.hpp>

#include "clients/session/id_text.hpp"
#include "clients/session/result.hpp"

namespace canopy::clients::web {

// Sets `name` if the bytes are UTF-8, and otherwise NAME_base64.
void put_bytes(json::object& object, std::string_view name, std::string_view bytes);
json::array headers_json(const Headers& headers);

// Appends a message event without its opening brace, so that each subscriber can put its own
// fields first.
void append_message_fields(std::string& out, const Message& message, std::string_view cluster,
                           bool with_payload);

// Describes any event but a Message. The field "event" has its name.
json::object notice_json(const Event& event, const StreamPosition& position);

}  // namespace canopy::clients::web
