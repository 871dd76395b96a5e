#include "bench/fanout/line_pipe.hpp"

#include <array>
#include <cerrno>
#include <system_error>

#include <unistd.h>

namespace canopy::fanout {

namespace {

void write_all(int descriptor, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write(descriptor, bytes.data(), bytes.size());
    if (written < 0) throw std::system_error(errno, std::generic_category(), "write");
    bytes.remove_prefix(written);
  }
}

}  // namespace

bool LineInput::at_end() {
  while (buffer_.find('\n', start_) == std::string::npos) {
    std::array<char, 64U << 10> chunk;
    const ssize_t count = read(descriptor_, chunk.data(), chunk.size());
    if (count < 0) throw std::system_error(errno, std::generic_category(), "read");
    if (count == 0) return true;
    buffer_.erase(0, start_).append(chunk.data(), count);
    start_ = 0;
  }
  return false;
}

std::string_view LineInput::next() {
  const std::string_view rest = std::string_view(buffer_).substr(start_);
  const std::string_view line = rest.substr(0, rest.find('\n'));
  start_ += line.size() + 1;
  return line;
}

void LineOutput::flush() {
  write_all(descriptor_, buffer_);
  buffer_.clear();
}

}  // namespace canopy::fanout
