// Marks a message as the removal of its name from a log's table of last messages.
#pragma once

#include <algorithm>

#include <canopy/message.hpp>

#include "overlay/wire/content.hpp"

namespace canopy::node {

inline void add_removal_header(Headers& headers) {
  if (!has_removal_header(headers)) headers.emplace_back(removal_header, "true");
}

inline bool is_removal(std::string_view content) {
  Headers headers;
  return !wire::plain_payload(content) && wire::parse_content(content, headers, content.size()) &&
         has_removal_header(headers);
}

}  // namespace canopy::node
