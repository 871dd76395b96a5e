// Validates the value of a Number message attribute exactly, without converting it to binary.
#pragma once

#include <cstdint>
#include <string_view>

namespace canopy::queue {

enum class DecimalCheck : std::uint8_t {
  valid,
  malformed,
  // It has more than 38 significant digits, or a nonzero magnitude outside 1e-128 to 1e126.
  out_of_range,
};

// The syntax is an optional sign, digits with at most one point, and an optional exponent.
DecimalCheck check_decimal(std::string_view text);

}  // namespace canopy::queue
