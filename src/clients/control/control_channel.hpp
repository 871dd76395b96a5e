// The connection of a control client: the Unix socket, or a WebSocket of the --http listener.
// The functions have the contracts of net::FrameChannel. One thread.
#pragma once

#include "node/links/frame_channel.hpp"

namespace canopy::node {

class ControlChannel {
 public:
  virtual ~ControlChannel() = default;

  // Empty for a local client.
  virtual std::string address() const { return {}; }

  virtual void start(net::ChannelHandlers handlers) = 0;
  virtual bool send(const wire::EncodedFrame& frame) = 0;
  virtual std::size_t queued_bytes() const = 0;
  virtual void set_reading(bool reading) = 0;
  virtual void finish() = 0;
  virtual void close() = 0;
};

}  // namespace canopy::node
