// Wildcard matching and case folding for policies and attribute names. Pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace canopy::queue {

enum class LetterCase : std::uint8_t { ignored, significant };

// In `pattern`, * matches any run of bytes and ? matches one. Only ASCII letters have a case.
bool matches_pattern(std::string_view pattern, std::string_view text,
                     LetterCase letter_case = LetterCase::ignored);

std::string lowered(std::string_view text);

}  // namespace canopy::queue
