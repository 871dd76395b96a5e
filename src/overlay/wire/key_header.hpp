// Puts a publish's key into the message, so that it reaches logs and bridges.
#pragma once

#include <algorithm>

#include "base/text/own_headers.hpp"
#include "overlay/wire/content.hpp"

namespace canopy::wire {

// Does nothing if the key is empty, the header is already there, or the headers have no room.
inline void add_key_header(Headers& headers, const std::string& key) {
  if (key.empty() || std::ranges::count(headers, key_header, &Headers::value_type::first) != 0)
    return;
  headers.emplace_back(key_header, key);
  if (!encoded_size(headers, {}, 0)) headers.pop_back();
}

}  // namespace canopy::wire
