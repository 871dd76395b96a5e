#include "io/http/http_text.hpp"

#include <cstdint>

#include "base/number.hpp"
#include "base/text.hpp"
#include "io/http/percent.hpp"

namespace canopy::gateway {

std::string_view trim_header_space(std::string_view text) {
  const std::size_t begin = text.find_first_not_of(" \t");
  if (begin == std::string_view::npos) return {};
  return text.substr(begin, text.find_last_not_of(" \t") - begin + 1);
}

std::string form_decoded(std::string_view encoded) {
  std::string text;
  percent_decode(encoded, true, text);
  return text;
}

std::optional<std::string> form_parameter(std::string_view form, std::string_view name) {
  std::optional<std::string> value;
  for_each_part(form, '&', [&](std::string_view pair) {
    const std::size_t equals = std::min(pair.find('='), pair.size());
    if (!value && form_decoded(pair.substr(0, equals)) == name)
      value = form_decoded(pair.substr(std::min(equals + 1, pair.size())));
  });
  return value;
}

bool is_host(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("-._~:[]%").find(c) != std::string_view::npos;
  });
}

bool is_authority(std::string_view text) {
  const std::string_view host = without_port(text);
  return !host.empty() && is_host(host) && (host == text || is_port(text.substr(host.size() + 1)));
}

bool is_port(std::string_view text) { return read_decimal<std::uint16_t>(text).value_or(0) != 0; }

std::string_view without_port(std::string_view authority) {
  return authority.substr(
      0, authority.find(':', authority.starts_with('[') ? authority.find(']') : 0));
}

std::string normalized_path(std::string_view path) {
  std::string result;
  for_each_part(path, '/', [&result](std::string_view segment) {
    if (segment == "..")
      result.resize(result.empty() ? 0 : result.rfind('/'));
    else if (!segment.empty() && segment != ".")
      result.append("/").append(segment);
  });
  if (result.empty() || path.ends_with('/')) result += '/';
  return result;
}

}  // namespace canopy::gateway
