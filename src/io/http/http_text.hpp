// Helpers for the text of header values, queries and paths. Pure functions.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

namespace canopy::gateway {

// Removes spaces and tabs from both ends.
std::string_view trim_header_space(std::string_view text);

// Calls use(part) for each part, except for an empty one at the end.
template <class Use>
void for_each_part(std::string_view text, char separator, Use use) {
  while (!text.empty()) {
    const std::string_view part = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(part.size() + 1, text.size()));
    use(part);
  }
}

// Decodes a name or value of a query or form.
std::string form_decoded(std::string_view encoded);

// The first value of a parameter in a query or form, decoded.
std::optional<std::string> form_parameter(std::string_view form, std::string_view name);

// Whether the text has only the characters of HOST[:PORT].
bool is_host(std::string_view text);

// Whether the text is HOST[:PORT] with a nonempty host and a valid port.
bool is_authority(std::string_view text);
bool is_port(std::string_view text);

// The HOST of HOST[:PORT]. An IPv6 address keeps its brackets.
std::string_view without_port(std::string_view authority);

// Resolves empty, "." and ".." segments. A signature covers only this form of the path, so
// requests must be routed by it too.
std::string normalized_path(std::string_view path);

}  // namespace canopy::gateway
