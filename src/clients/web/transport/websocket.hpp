// WebSocket (RFC 6455) on a Connection.
//
// Boost.Beast performs the handshake, reads and validates frames, and answers control frames.
// Outgoing frames go straight to the connection's buffer, because Beast allows one write at a time
// and cannot share a payload between connections. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "io/http/connection.hpp"
#include "io/http/http_request.hpp"

namespace canopy::clients::web {

using net::Connection;

enum class Opcode : std::uint8_t { text = 1, binary = 2, close = 8, ping = 9, pong = 10 };
enum class CloseCode : std::uint16_t { going_away = 1001, policy = 1008, too_large = 1009 };

// Precedes an unfragmented frame of `size` bytes.
std::string frame_header(Opcode opcode, std::size_t size);

// Sends a close frame and finishes the connection. The reason has at most 123 bytes.
void close_websocket(Connection& connection, CloseCode code, std::string_view reason);

// A browser cannot add headers to a handshake, and proxies log URLs. So a page offers the two
// subprotocols "canopy" and "bearer.TOKEN", with the token in Base64url. Empty without a token.
std::string offered_token(const gateway::Request& request);

class WebSocketReader {
 public:
  using Handler = std::function<void(std::string_view message, bool binary)>;

  // Writes the response to the handshake. If the handshake is invalid, this finishes the connection
  // and returns null. The handler is called only while the connection is open.
  static std::shared_ptr<WebSocketReader> accept(const std::shared_ptr<Connection>& connection,
                                                 const gateway::Request& request,
                                                 std::size_t message_bytes_max, Handler handler);

  virtual ~WebSocketReader() = default;

  // Requests one more message, unless one has been requested already.
  virtual void read() = 0;
  // Call when the connection has new input, and when it has closed.
  virtual void wake() = 0;
};

}  // namespace canopy::clients::web
