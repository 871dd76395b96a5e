// The command of `canopy join --exec`, which runs once for each message.
#pragma once

#include <functional>
#include <string>

#include <boost/asio/signal_set.hpp>

#include "canopy/daemon/client.hpp"

namespace canopy::tools {

class MessageCommand {
 public:
  MessageCommand(Client& client, std::string command);

  // Runs the client's event loop until the command has ended, and returns its exit status. A
  // command that is still running when a stop is overdue (stop_signals.hpp) is killed. Throws
  // Failure if it cannot be started. `meanwhile` is called after the start, and then at least every
  // 50 ms.
  int run(const std::string& group, const Message& message, const std::function<void()>& meanwhile);

 private:
  void watch_children();

  Client& client_;
  std::string command_;
  boost::asio::signal_set children_;
};

}  // namespace canopy::tools
