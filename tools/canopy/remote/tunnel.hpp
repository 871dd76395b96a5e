// Connects a local socket to the control protocol of a remote daemon, over a WebSocket.
//
// It has a thread of its own, so it keeps sending and pinging while the command is busy. It reads
// from one side only as fast as the other takes the bytes.
#pragma once

#include <memory>
#include <string>

#include "base/time.hpp"
#include "canopy/remote/server_address.hpp"

namespace canopy::tools {

class Tunnel {
 public:
  // Connects within `time_max`, or throws Failure. Takes the descriptor, a connected Unix socket,
  // and closes it when the connection ends.
  Tunnel(const ServerAddress& server, int descriptor, Duration time_max);
  ~Tunnel();
  Tunnel(const Tunnel&) = delete;
  Tunnel& operator=(const Tunnel&) = delete;

  // Why the connection broke. Empty while it is open, and if the daemon closed it.
  std::string problem() const;

 private:
  class Relay;
  std::unique_ptr<Relay> relay_;
};

}  // namespace canopy::tools
