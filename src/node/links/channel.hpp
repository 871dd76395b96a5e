// One end of a connection between a daemon and its client: a Unix socket, a WebSocket of the --http
// listener, or a simulated one. It carries frames, and is bounded in both directions. One thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "overlay/wire/frame.hpp"

namespace canopy::net {

struct ChannelHandlers {
  // A frame has come; its header is valid during the call only.
  std::function<void(const wire::Frame& frame)> frame{};

  // After a send() that returned false: half of the queue is free again.
  std::function<void()> writable{};

  // The last call of all, unless close() was called: the other side is gone.
  std::function<void(std::string_view reason)> closed{};
};

class Channel {
 public:
  virtual ~Channel() = default;

  // That of the other side. It is empty for a local connection.
  virtual std::string address() const { return {}; }

  // Frames are handed over from now on, never inside this call.
  virtual void start(ChannelHandlers handlers) = 0;
  // Not reading slows the other side down.
  virtual void set_reading(bool reading) = 0;

  // Queues a frame. If there is no room, it returns false, and `writable` follows. An empty queue
  // has room for any frame. After close(), it drops the frame and returns true.
  virtual bool send(wire::EncodedFrame frame) = 0;
  // Bytes that are queued, and have not been given to the socket.
  virtual std::size_t queued_bytes() const = 0;

  // After these two, no handler is called. finish() first writes what is queued, for a limited
  // time.
  virtual void finish() = 0;
  virtual void close() = 0;
};

}  // namespace canopy::net
