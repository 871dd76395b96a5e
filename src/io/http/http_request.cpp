#include "io/http/http_request.hpp"

#include <algorithm>

#include "io/http/http_text.hpp"

namespace canopy::gateway {

std::string_view Request::path() const noexcept { return target.substr(0, target.find('?')); }

std::string_view Request::query() const noexcept {
  const std::size_t mark = target.find('?');
  return mark == std::string_view::npos ? std::string_view() : target.substr(mark + 1);
}

std::string_view Request::field(std::string_view lower_case_name) const noexcept {
  for (const Field& field : fields)
    if (equal_ignoring_case(field.name, lower_case_name)) return field.value;
  return {};
}

std::string_view Request::json_target() const {
  const std::string_view header = field("x-amz-target");
  const std::size_t first = body.find_first_not_of(" \t\r\n");
  if (header.empty() || (first != std::string_view::npos && body[first] == '{')) return header;
  const bool is_query = (method == "POST" && form_parameter(body, "Action")) ||
                        (!header.starts_with("AmazonSQS.") && form_parameter(query(), "Action"));
  return is_query ? std::string_view() : header;
}

bool equal_ignoring_case(std::string_view text, std::string_view lower_case) noexcept {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; };
  return std::equal(text.begin(), text.end(), lower_case.begin(), lower_case.end(),
                    [&](char a, char b) { return lower(a) == b; });
}

}  // namespace canopy::gateway
