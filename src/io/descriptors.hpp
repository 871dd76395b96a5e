// Keeps the library's sockets and locks out of the application's child processes. Thread-safe.
#pragma once

#include <sys/socket.h>

#include <boost/system/error_code.hpp>
#include <unistd.h>

namespace canopy::net {

// The child of a fork() closes this socket or lock file at once. Otherwise it would hold the port,
// the connection or the lock after the parent has let go of it. Returns `fd`, which may be -1.
int keep_from_children(int fd) noexcept;

// Hands a new descriptor, or the error of creating it, to an Asio socket or acceptor.
template <class Socket, class Protocol>
void adopt_socket(Socket& socket, const Protocol& protocol, int fd,
                  boost::system::error_code& error) {
  if (fd < 0) return error.assign(errno, boost::system::system_category());
  socket.assign(protocol, keep_from_children(fd), error);
  if (error) ::close(fd);
}

// Asio's own open() does not set close-on-exec.
template <class Socket, class Protocol>
void open_socket(Socket& socket, const Protocol& protocol, boost::system::error_code& error) {
  adopt_socket(socket, protocol,
               ::socket(protocol.family(), protocol.type() | SOCK_CLOEXEC, protocol.protocol()),
               error);
}

}  // namespace canopy::net
