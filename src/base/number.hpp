// Reads a decimal number that makes up a whole text.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace canopy {

// Returns nothing for other characters, including spaces and "+", or if it does not fit.
template <class Number>
std::optional<Number> read_decimal(std::string_view text) noexcept {
  Number number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

}  // namespace canopy
