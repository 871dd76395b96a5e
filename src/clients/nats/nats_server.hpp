// The --nats listener, which serves the core client protocol of NATS (docs/nats.md).
//
// It runs on the io_context of the node's executor, which one thread must run, and is not
// thread-safe. That context must not run again after the server is destroyed.
#pragma once

#include <boost/asio/io_context.hpp>

#include "clients/nats/context.hpp"
#include "clients/nats/discovery.hpp"
#include "clients/nats/request_bridge.hpp"
#include "io/http/listener.hpp"

namespace canopy::clients::nats {

// Throws std::runtime_error if the tokens, the certificate or the key cannot be used.
void check_files(const Settings& settings);

class Server final : private ClientDirectory {
 public:
  // Throws like check_files(), or net::ListenError.
  Server(boost::asio::io_context& io, const Settings& settings, Hub& hub);
  ~Server() override;

  std::string url() const;
  const Tokens& tokens() const noexcept { return context_.tokens; }
  const gateway::TlsContext* tls() const { return listener_.tls(); }  // null without a certificate
  // Why clients that verify certificates cannot move between this daemon and those that it tells
  // them of. Empty if they can.
  std::string failover_problem() const;

  // Reads the files again. One that cannot be used is logged, and its old content stays in force.
  void reload();

  // Tells the clients of the shutdown, and later disconnects those that have stayed. Calls `done`
  // when their last messages are published, or after a bounded time.
  void drain(std::function<void()> done);
  void stop() { listener_.close(); }

 private:
  json::object describe(std::size_t clients_max) const override;
  std::vector<Counter> counters() override;

  void update_info();
  bool has_subscriber(std::string_view subject) const;
  // Drains each client in its turn, and disconnects it once it has had time to reply.
  void dismiss_clients(const std::function<void()>& done);
  // Calls `then` when no client is left, or after `time_max`.
  void await_departures(Duration time_max, std::function<void()> then);

  Context context_;
  net::Listener listener_;
  Discovery discovery_;
  RequestBridge bridge_;
  boost::asio::steady_timer drain_timer_;
  struct {
    std::vector<std::uint64_t> clients;
    MonoTime started;
    std::size_t drained = 0;
    std::size_t disconnected = 0;
  } dismissal_;
};

}  // namespace canopy::clients::nats
