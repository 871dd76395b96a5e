// Connects a local socket to the control protocol of a remote daemon, over a WebSocket.
//
// It has a thread of its own, so it keeps sending and pinging while its owner is busy. It reads
// from one side only as fast as the other takes the bytes.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "node/client/connection/failure.hpp"
#include "node/client/connection/server_address.hpp"

namespace canopy::client {

class Tunnel {
 public:
  using Opened = std::function<void(std::optional<Failure>)>;

  // Starts to connect, and calls `opened` on its own thread. Takes the descriptor, a connected Unix
  // socket, and closes it when the connection ends. The server's addresses share `connect_time`,
  // but the caller must end the attempt. Throws UsageError.
  Tunnel(const ServerAddress& server, int descriptor, Duration connect_time, Opened opened);
  ~Tunnel();
  Tunnel(const Tunnel&) = delete;
  Tunnel& operator=(const Tunnel&) = delete;

  // Why the connection broke. Empty while it is open, and if the daemon closed it.
  std::string problem() const;

 private:
  class Relay;
  std::unique_ptr<Relay> relay_;
};

}  // namespace canopy::client
