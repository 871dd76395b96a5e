#include "daemon/service_notifier.hpp"

#include <chrono>
#include <cstdlib>

#include <boost/asio/local/datagram_protocol.hpp>
#include <boost/system/system_error.hpp>

#include "io/log.hpp"

namespace canopy::node {

ServiceNotifier::ServiceNotifier(boost::asio::io_context& io) : timer_(io) {
  if (const char* socket = std::getenv("NOTIFY_SOCKET")) socket_ = socket;
  if (socket_.starts_with('@')) socket_.front() = '\0';  // the abstract namespace
}

void ServiceNotifier::joining() {
  if (socket_.empty()) return;
  send("STATUS=Joining the cluster");
  timer_.expires_after(std::chrono::seconds(30));
  timer_.async_wait([this](boost::system::error_code error) {
    if (!error) send("READY=1");
  });
}

void ServiceNotifier::active() {
  timer_.cancel();
  send("READY=1\nSTATUS=Active in the ring");
}

void ServiceNotifier::stopping() {
  timer_.cancel();
  send("STOPPING=1\nSTATUS=Shutting down");
}

void ServiceNotifier::send(std::string_view state) {
  using Datagram = boost::asio::local::datagram_protocol;
  if (socket_.empty()) return;
  try {
    Datagram::socket socket(timer_.get_executor(), Datagram());
    socket.non_blocking(true);
    socket.send_to(boost::asio::buffer(state), Datagram::endpoint(socket_));
  } catch (const boost::system::system_error& error) {
    log::warn("cannot notify the service manager (NOTIFY_SOCKET): {}", error.code().message());
  }
}

}  // namespace canopy::node
