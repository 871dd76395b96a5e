// Reports the daemon's state to a service manager by the sd_notify protocol. Does nothing unless
// NOTIFY_SOCKET is set. One thread, the loop's.
#pragma once

#include <string>
#include <string_view>

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>

namespace canopy::node {

class ServiceNotifier {
 public:
  explicit ServiceNotifier(boost::asio::io_context& io);

  // Reports readiness after 30 s at the latest, so that the service manager does not kill a daemon
  // that serves queues while it waits for its peers.
  void joining();
  void active();
  void stopping();

 private:
  void send(std::string_view state);

  std::string socket_;
  boost::asio::steady_timer timer_;
};

}  // namespace canopy::node
