#include "gateway/aws/base_url.hpp"

#include "base/text/url.hpp"
#include "io/http/http_text.hpp"
#include "io/http/percent.hpp"
#include "storage/queue/api/arn.hpp"

namespace canopy::gateway {

namespace {

bool is_prefix_segment(std::string_view segment) {
  for (const std::string_view reserved : {"", ".", "..", "queue", "health", "_aws", "_localstack"})
    if (segment == reserved) return false;
  std::string encoded;
  percent_encode(segment, false, encoded);
  return encoded == segment && !queue::is_account_id(segment) && !is_regional_account(segment);
}

}  // namespace

std::optional<BaseUrl> parse_base_url(std::string_view text) {
  const auto [scheme, authority, prefix, suffix] = split_url(without_trailing_slashes(text));
  if ((scheme != "http" && scheme != "https") || !is_authority(authority) ||
      longest_prefix(prefix) != prefix || !suffix.empty())
    return std::nullopt;
  return BaseUrl{std::string(scheme).append("://").append(authority), std::string(prefix)};
}

bool is_regional_account(std::string_view segment) {
  const std::size_t separator = segment.find('_');
  return separator != std::string_view::npos && queue::is_account_id(segment.substr(0, separator));
}

std::string_view longest_prefix(std::string_view path) {
  std::size_t size = 0;
  while (path.substr(size).starts_with('/')) {
    const std::string_view rest = path.substr(size + 1);
    const std::string_view segment = rest.substr(0, rest.find('/'));
    if (!is_prefix_segment(segment)) break;
    size += segment.size() + 1;
  }
  return path.substr(0, size);
}

std::string_view without_prefix(std::string_view path, std::string_view prefix) {
  if (prefix.empty() || !path.starts_with(prefix)) return path;
  if (path.size() == prefix.size()) return "/";
  return path[prefix.size()] == '/' ? path.substr(prefix.size()) : path;
}

std::string_view without_trailing_slashes(std::string_view text) {
  while (text.ends_with('/')) text.remove_suffix(1);
  return text;
}

}  // namespace canopy::gateway
