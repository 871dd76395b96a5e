// One turn of reading or writing on a non-blocking socket, with or without TLS. A stream's own
// thread and its pump both use these, but never at the same time.
#pragma once

#include <cstddef>

#include <boost/system/error_code.hpp>

#include "node/links/write_batch.hpp"
#include "overlay/wire/frame.hpp"

namespace canopy::net {

class TlsSession;

struct ReadResult {
  std::size_t bytes = 0;
  bool has_heard = false;         // bytes have arrived, even if they complete no TLS record
  bool has_more = false;          // the caller must read again without waiting for the socket
  boost::system::error_code end;  // asio::error::eof, or what has broken the connection
};

// Reads into the parser, which must hold no complete frame. `tls` may be null.
ReadResult read_socket(int socket, TlsSession* tls, wire::FrameParser& parser);

struct WriteResult {
  std::size_t bytes = 0;
  std::size_t calls = 0;  // that made progress
  boost::system::error_code error;
};

// Writes until the batch is written, the socket is full, or there is an error.
WriteResult write_socket(int socket, TlsSession* tls, WriteBatch& batch);

// The present size of the kernel's buffer, which grows with the rate. 0 if it is unknown.
std::size_t receive_buffer_bytes(int socket);

}  // namespace canopy::net
