#include "canopy/input/input.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <iostream>
#include <sys/epoll.h>
#include <utility>

#include <boost/asio/post.hpp>
#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include "base/text.hpp"
#include "base/text_reader.hpp"
#include "canopy/failure.hpp"
#include "common/escaped.hpp"

namespace canopy::tools {

namespace asio = boost::asio;

namespace {

constexpr std::size_t chunk_bytes = std::size_t{64} << 10;
constexpr std::size_t large_chunk_bytes = std::size_t{512} << 10;
constexpr std::size_t line_framing_bytes = 4;  // a byte order mark and a CR

// Appends what there is; false at the end of the input.
bool read_chunk(std::string& to, std::size_t bytes_max = chunk_bytes) {
  const std::size_t size = to.size();
  to.resize(size + bytes_max);
  ssize_t got = -1;
  do {
    got = ::read(STDIN_FILENO, to.data() + size, bytes_max);
  } while (got < 0 && errno == EINTR);
  to.resize(size + static_cast<std::size_t>(got > 0 ? got : 0));
  if (got < 0 && errno != EAGAIN)
    throw Failure(fmt::format("cannot read standard input: {}", std::strerror(errno)));
  return got != 0;
}

}  // namespace

std::string InputLimit::text() const {
  return fmt::format("more than {} bytes ({})", bytes, source);
}

bool confirm(std::string_view question) {
  std::cerr << escaped(question) << "? [y/N] ";
  std::string line;
  std::getline(std::cin, line);
  const std::string_view answer = trim_blanks(line);
  return answer == "y" || answer == "Y" || answer == "yes";
}

std::string read_input(const InputLimit& limit) {
  std::string text;
  while (read_chunk(text)) {
    if (text.size() > limit.read_max)
      throw Failure(fmt::format("standard input holds {}: send less at a time", limit.text()));
  }
  return text;
}

LineReader::LineReader(asio::io_context& io, const InputLimit& limit,
                       std::function<bool(std::string_view)> line, std::function<void()> end,
                       Kind kind)
    : io_(io),
      input_(io, STDIN_FILENO, EPOLLIN),
      limit_(limit),
      kind_(kind),
      line_(std::move(line)),
      end_(std::move(end)) {
  resume();
}

void LineReader::resume() {
  if (!hand_over_lines()) return;
  if (!ended_) return wait();
  if (!std::exchange(told_end_, true)) end_();
}

bool LineReader::at_end() {
  if (begin_ < buffer_.size()) return false;
  pollfd input{STDIN_FILENO, POLLIN, 0};
  if (!ended_ && ::poll(&input, 1, 0) > 0) ended_ = !read_chunk(buffer_);
  return ended_;
}

void LineReader::wait() {
  if (std::exchange(pending_, true)) return;
  if (input_.works())
    input_.wait([this] { read(); });
  else
    asio::post(io_, [this] { read(); });
}

void LineReader::read() {
  pending_ = false;
  const std::size_t before = buffer_.size();
  ended_ = !read_chunk(buffer_, std::clamp(2 * latest_read_, chunk_bytes, large_chunk_bytes));
  latest_read_ = buffer_.size() - before;
  resume();
}

// False: told to stop.
bool LineReader::hand_over_lines() {
  while (begin_ < buffer_.size()) {
    std::size_t end = buffer_.find('\n', begin_);
    if (end == std::string::npos) {
      if (buffer_.size() - begin_ > limit_.read_max + line_framing_bytes)
        throw Failure(fmt::format("line {} has {}: split or shorten it", number_, limit_.text()));
      if (!ended_) break;
      end = buffer_.size();
    }
    std::string_view line(buffer_.data() + begin_, end - begin_);
    if (kind_ == Kind::text) {
      line = without_carriage_return(line);
      if (!is_utf8(line) || line.contains('\0'))
        throw Failure(fmt::format(
            "line {} is not UTF-8 text: decompress the input, or convert it from UTF-16 or another "
            "encoding. `publish --lines --binary` takes any bytes",
            number_));
    }
    if (kind_ == Kind::text && number_ == 1) {
      line = without_byte_order_mark(line);
      if (without_byte_order_mark(buffer_).empty()) {  // an empty file with a byte order mark
        begin_ = end;
        break;
      }
    }
    begin_ = std::min(end + 1, buffer_.size());
    ++number_;
    if (!line_(line)) return false;
  }
  buffer_.erase(0, begin_);
  begin_ = 0;
  return true;
}

}  // namespace canopy::tools
