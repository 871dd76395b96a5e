// Standard input, read while the event loop runs: whole, or line by line. One
// thread, the loop's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include <boost/asio/io_context.hpp>

#include "canopy/input/descriptor_watch.hpp"

namespace canopy::tools {

struct InputLimit {
  std::size_t bytes;             // of one message
  std::string_view source;       // what sets the limit, for errors
  std::size_t read_max = bytes;  // more, if the receiver enforces the limit

  std::string text() const;  // "more than N bytes (SOURCE)"
};

// Reads everything, blocking. Throws Failure beyond the limit.
std::string read_input(const InputLimit& limit);

// Asks a yes-or-no question on standard error, and reads the answer.
bool confirm(std::string_view question);

class LineReader {
 public:
  enum class Kind : std::uint8_t {
    text,   // UTF-8. Lines end with LF or CRLF, and a leading byte order mark is ignored.
    bytes,  // Lines end with LF, and are otherwise unchanged.
  };

  // `line` gets one line without its end after the other, as long as it
  // returns true; after false, resume() goes on. `end` comes last, after a last
  // line that may lack its end. Both may throw.
  LineReader(boost::asio::io_context& io, const InputLimit& limit,
             std::function<bool(std::string_view line)> line, std::function<void()> end,
             Kind kind = Kind::text);

  void resume();

  // Whether all has been handed over. Looks, and waits for nothing.
  bool at_end();

 private:
  void wait();
  void read();
  bool hand_over_lines();

  boost::asio::io_context& io_;
  DescriptorWatch input_;
  bool pending_ = false;  // a wait, or a turn of the loop, is under way
  bool ended_ = false;
  bool told_end_ = false;
  InputLimit limit_;
  Kind kind_;
  std::size_t number_ = 1;  // of the next line
  std::string buffer_;
  std::size_t latest_read_ = 0;  // bytes; reads grow while the input keeps up
  std::size_t begin_ = 0;        // of what was not handed over
  std::function<bool(std::string_view)> line_;
  std::function<void()> end_;
};

}  // namespace canopy::tools
