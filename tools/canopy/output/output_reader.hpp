// What the program at the other end of standard output has read.
#pragma once

#include <chrono>

namespace canopy::tools {

// How long a command waits for a reader that takes nothing, before it gives up on it.
inline constexpr std::chrono::seconds reader_patience{30};

// Blocks until the output has left its pipe or socket. Throws OutputClosed if the reader leaves
// first, and Failure if it takes nothing for `reader_patience`.
void await_output_read();

}  // namespace canopy::tools
