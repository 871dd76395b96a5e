#include "common/escaped.hpp"

#include <gtest/gtest.h>

namespace canopy::tools {
namespace {

TEST(AppendEscaped, finds_every_special_byte_at_every_position) {
  for (const std::size_t size : {1, 15, 16, 17, 35}) {
    for (std::size_t at = 0; at < size; ++at) {
      for (int byte = 0; byte < 256; ++byte) {
        std::string text(size, 'x');
        text[at] = static_cast<char>(byte);
        std::string out = "before";
        append_escaped(out, text);
        // Only output that is read back doubles backslashes.
        if (byte == '\\') text.insert(at, 1, '\\');
        ASSERT_EQ(out, "before" + escaped(text));
      }
    }
  }
}

}  // namespace
}  // namespace canopy::tools
