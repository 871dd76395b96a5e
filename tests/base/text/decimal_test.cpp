#include "base/text/decimal.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::queue {
namespace {

TEST(Decimal, HasExactBoundaries) {
  for (const char* number : {"0", "0e999", "-1e126", "10.0E+125", "1e-128", ".5", "+5."})
    EXPECT_EQ(check_decimal(number), DecimalCheck::valid) << number;
  for (const char* number : {"1.0000000000000000000001e126", "0.9e-128", "1e99999999999999999999"})
    EXPECT_EQ(check_decimal(number), DecimalCheck::out_of_range) << number;
  for (const char* number : {"", ".", "1e", "1e+", "1ex", "e1", "1 ", "--1", "NaN"})
    EXPECT_EQ(check_decimal(number), DecimalCheck::malformed) << number;
}

TEST(Decimal, ZerosAndThePositionOfThePointDoNotMatter) {
  Random random(3);
  const auto below = [&random](std::size_t bound) { return static_cast<int>(random.below(bound)); };
  for (int i = 0; i < 5'000; ++i) {
    const int digits = 1 + below(45);
    const int magnitude = below(280) - 140;
    const int leading = below(50);
    std::string number = std::string(leading, '0').append(digits, '7').append(below(50), '0');
    const int point = below(number.size() + 1);
    number.insert(point, ".").append(fmt::format("e{}", magnitude - (point - leading - 1)));
    ASSERT_EQ(check_decimal(number) == DecimalCheck::valid,
              digits <= 38 && magnitude >= -128 && magnitude < 126)
        << number;
  }
}

}  // namespace
}  // namespace canopy::queue
