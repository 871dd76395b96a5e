#include "base/text/decimal.hpp"

#include <algorithm>
#include <iterator>
#include <string>

namespace canopy::queue {

namespace {

constexpr std::size_t significant_digits_max = 38;
constexpr std::int64_t magnitude_min = -128;
constexpr std::int64_t magnitude_max = 126;
// Exponents saturate here. No message has enough digits to compensate for such an exponent.
constexpr std::int64_t exponent_max = 1'000'000'000'000;

bool consume_one_of(std::string_view& text, std::string_view characters) {
  if (text.empty() || characters.find(text.front()) == std::string_view::npos) return false;
  text.remove_prefix(1);
  return true;
}

std::string_view consume_digits(std::string_view& text) {
  const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789"));
  text.remove_prefix(digits.size());
  return digits;
}

// The first digit has the weight 10^magnitude.
bool is_in_number_range(std::string_view digits, std::int64_t magnitude) {
  const std::size_t first = digits.find_first_not_of('0');
  if (first == std::string_view::npos) return true;
  digits = digits.substr(first, digits.find_last_not_of('0') - first + 1);
  magnitude -= static_cast<std::int64_t>(first);
  return digits.size() <= significant_digits_max && magnitude >= magnitude_min &&
         (magnitude < magnitude_max || (magnitude == magnitude_max && digits == "1"));
}

}  // namespace

DecimalCheck check_decimal(std::string_view text) {
  consume_one_of(text, "+-");
  std::string digits(consume_digits(text));
  std::int64_t magnitude = std::ssize(digits) - 1;
  if (consume_one_of(text, ".")) digits += consume_digits(text);
  if (consume_one_of(text, "eE")) {
    const bool negative = text.starts_with('-');
    consume_one_of(text, "+-");
    if (text.empty()) return DecimalCheck::malformed;
    std::int64_t exponent = 0;
    for (const char digit : consume_digits(text))
      exponent = std::min(exponent * 10 + (digit - '0'), exponent_max);
    magnitude += negative ? -exponent : exponent;
  }
  if (digits.empty() || !text.empty()) return DecimalCheck::malformed;
  return is_in_number_range(digits, magnitude) ? DecimalCheck::valid : DecimalCheck::out_of_range;
}

}  // namespace canopy::queue
