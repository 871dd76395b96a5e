// The bytes that wait to be written to one connection. Small pieces are copied together; large
// ones are shared with the other connections that send them. Not thread-safe.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include <canopy/payload.hpp>

namespace canopy::net {

class OutputBuffer {
 public:
  std::size_t size() const noexcept { return size_; }

  void append(std::string_view bytes);
  void append(const Payload& shared);

  // Returns the first pieces, which stay valid until consume() removes them.
  std::vector<std::string_view> front(std::size_t pieces_max);
  // Removes bytes that front() has returned.
  void consume(std::size_t bytes);

 private:
  void seal();

  std::vector<Payload> sealed_;
  std::string open_;
  std::size_t size_ = 0;
};

}  // namespace canopy::net
