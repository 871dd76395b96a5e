#include "node/links/socket_io.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <span>
#include <sys/socket.h>

#include <boost/asio/error.hpp>

#include "node/links/tls/session.hpp"

namespace canopy::net {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;

std::size_t count_or_error(ssize_t result, error_code& error) {
  if (result >= 0) return static_cast<std::size_t>(result);
  error.assign(errno, boost::system::system_category());
  return 0;
}

std::size_t receive_plain(int socket, std::span<char> room, error_code& error) {
  const ssize_t result = ::recv(socket, room.data(), room.size(), 0);
  if (result == 0) error = asio::error::eof;
  return count_or_error(result, error);
}

std::size_t send_plain(int socket, std::span<const asio::const_buffer> pieces, error_code& error) {
  std::array<iovec, WriteBatch::pieces_max> vectors;
  msghdr message{};
  message.msg_iov = vectors.data();
  message.msg_iovlen = std::min(pieces.size(), vectors.size());
  for (std::size_t i = 0; i < message.msg_iovlen; ++i)
    vectors[i] = {const_cast<void*>(pieces[i].data()), pieces[i].size()};
  return count_or_error(::sendmsg(socket, &message, MSG_NOSIGNAL), error);
}

bool must_wait(const error_code& error) {
  return error && (error == asio::error::would_block || error == asio::error::interrupted);
}

}  // namespace

ReadResult read_socket(int socket, TlsSession* tls, wire::FrameParser& parser) {
  const std::span<char> room = parser.prepare();
  const std::uint64_t tls_reads = tls ? tls->reads() : 0;
  error_code error;
  ReadResult result;
  result.bytes = tls ? tls->read_some(room, error) : receive_plain(socket, room, error);
  parser.commit(result.bytes);
  result.has_heard = result.bytes != 0 || (tls && tls->reads() != tls_reads);
  result.has_more =
      result.bytes == room.size() || (tls && (tls->input_ended() || !tls->is_socket_drained()));
  if (!must_wait(error)) result.end = error;
  return result;
}

WriteResult write_socket(int socket, TlsSession* tls, WriteBatch& batch) {
  WriteResult result;
  while (!batch.written()) {
    error_code error;
    const std::size_t size =
        tls ? tls->write_some(batch.pieces(), error) : send_plain(socket, batch.pieces(), error);
    if (!must_wait(error)) result.error = error;
    if (error) break;
    ++result.calls;
    result.bytes += size;
    batch.consume(size);
  }
  return result;
}

std::size_t receive_buffer_bytes(int socket) {
  int bytes = 0;
  socklen_t size = sizeof bytes;
  if (::getsockopt(socket, SOL_SOCKET, SO_RCVBUF, &bytes, &size) != 0) return 0;
  return static_cast<std::size_t>(bytes);
}

}  // namespace canopy::net
