// Passes messages through an inherited descriptor, one per line. With these, `scripts/bench links`
// drives a worker as it drives `canopy publish --lines` and `canopy join`. Not thread-safe.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace canopy::fanout {

class LineInput {
 public:
  explicit LineInput(int descriptor) : descriptor_(descriptor) {}

  // Blocks until a whole line is available or the input has ended.
  bool at_end();

  // Requires that at_end() has returned false. The view is valid until the next call of at_end().
  std::string_view next();

 private:
  const int descriptor_;
  std::string buffer_;
  std::size_t start_ = 0;
};

class LineOutput {
 public:
  explicit LineOutput(int descriptor) : descriptor_(descriptor) {}

  void add(std::string_view line) { buffer_.append(line).push_back('\n'); }

  // Blocks while the reader is behind.
  void flush();

 private:
  const int descriptor_;
  std::string buffer_;
};

}  // namespace canopy::fanout
