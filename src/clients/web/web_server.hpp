// The --http listener: metrics, health checks, the HTTP API, WebSocket and the console.
//
// It runs on the io_context of the node's executor, which one thread must run, and is not
// thread-safe. That context must not run again after the server is destroyed.
#pragma once

#include <memory>
#include <string>

#include <boost/asio/io_context.hpp>

#include "clients/session/hub.hpp"
#include "clients/session/tokens.hpp"
#include "clients/web/web_settings.hpp"

namespace canopy::gateway {
class TlsContext;
}

namespace canopy::clients::web {

// Throws std::runtime_error if the tokens, the certificate or the key cannot be used.
void check_files(const Settings& settings);

class Server {
 public:
  // Throws like check_files(), or net::ListenError.
  Server(boost::asio::io_context& io, const Settings& settings, Hub& hub,
         const std::string& data_directory);
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  std::string url() const;
  const Tokens& tokens() const;
  const gateway::TlsContext* tls() const;  // null without a certificate

  // Reads the files again. One that cannot be used is logged, and its old content stays in force.
  void reload();

  // The context runs out of work once the clients have their output.
  void stop();

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace canopy::clients::web
