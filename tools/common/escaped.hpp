// Text of others on a terminal.
#pragma once

#include <string>
#include <string_view>

namespace canopy::tools {

// Fit for a terminal: control characters and bytes that are no UTF-8 become
// \n, \t, \x1b and the like.
std::string escaped(std::string_view text);
// Like escaped(), but it also doubles backslashes, so that `printf %b` gives the text back. Fast
// for printable ASCII.
void append_escaped(std::string& out, std::string_view text);

}  // namespace canopy::tools
