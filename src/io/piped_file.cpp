#include "io/piped_file.hpp"

#include <array>
#include <cerrno>
#include <filesystem>
#include <memory>
#include <stdexcept>
#include <system_error>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include "base/user_file.hpp"

namespace canopy::net {

std::string read_piped_file(const std::string& path, std::size_t bytes_max) {
  constexpr int writer_wait_s = 10;
  std::error_code ignored;
  if (!std::filesystem::is_fifo(path, ignored)) return read_file(path, bytes_max, FileKind::any);
  pollfd pipe{::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC), POLLIN, 0};
  if (pipe.fd < 0) throw std::runtime_error(std::generic_category().message(errno));
  const std::unique_ptr<pollfd, void (*)(pollfd*)> closer(&pipe,
                                                          [](pollfd* open) { ::close(open->fd); });
  // A named pipe without a writer reads like an empty file, but is never ready.
  bool may_lack_writer = ::poll(&pipe, 1, writer_wait_s * 1000) <= 0;
  std::string bytes;
  std::array<char, 4096> chunk{};
  while (bytes.size() <= bytes_max) {
    const ssize_t size = ::read(pipe.fd, chunk.data(), chunk.size());
    if (size == 0 && may_lack_writer)
      throw std::runtime_error(
          fmt::format("it is a pipe that nothing opened for writing in {} s", writer_wait_s));
    may_lack_writer = false;
    if (size == 0) return bytes;
    if (size > 0)
      bytes.append(chunk.data(), static_cast<std::size_t>(size));
    else if (errno == EAGAIN)
      ::poll(&pipe, 1, -1);  // the writer may be asking its user for a passphrase
    else
      throw std::runtime_error(std::generic_category().message(errno));
  }
  throw std::runtime_error(fmt::format("it has more than {} bytes", bytes_max));
}

}  // namespace canopy::net
