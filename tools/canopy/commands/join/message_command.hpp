// The command of `canopy join --exec`, which runs once for each message.
//
// It has an event loop of its own. While it runs, nothing is read from the daemon, unless the
// caller does so.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>

#include "overlay/wire/content.hpp"
#include "overlay/wire/control_codec.hpp"

namespace canopy::tools {

class MessageCommand {
 public:
  explicit MessageCommand(std::string command);

  // Blocks, and returns the exit status. A command that is still running when a stop is overdue
  // (stop_signals.hpp) is killed. Throws Failure if it cannot be started. `meanwhile` is
  // called after the start, and then every 50 ms.
  int run(const std::string& group, const control::Message& message, const wire::Headers& headers,
          std::string_view payload, const std::function<void()>& meanwhile);

 private:
  void watch_children();

  std::string command_;
  boost::asio::io_context io_;
  boost::asio::signal_set children_;
};

}  // namespace canopy::tools
