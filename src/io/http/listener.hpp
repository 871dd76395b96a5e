// Accepts clients of a TCP protocol, with or without TLS, and spreads them over event loops.
// Thread-safe. Destroy it only while the loops do not run; they must not run again.
#pragma once

#include <condition_variable>
#include <list>
#include <mutex>
#include <optional>
#include <vector>

#include <boost/asio/steady_timer.hpp>

#include "io/http/connection.hpp"
#include "io/tcp_listener.hpp"

namespace canopy::net {

class Listener {
 public:
  struct Options {
    Endpoint listen;
    std::string_view option;  // that names the address, for error messages
    std::size_t connections_max = SIZE_MAX;
    std::size_t descriptors_max = SIZE_MAX;  // refuses clients while this many files are open
    std::string certificate_file = {};       // PEM; both or none
    std::string key_file = {};
  };
  struct Handlers {
    // Called on the thread of the loop with this index.
    std::function<std::shared_ptr<Protocol>(std::size_t loop, const std::shared_ptr<Connection>&)>
        serve;
    // Called on the first loop's thread.
    std::function<void(const Endpoint& client)> refused;
    std::function<void(MonoTime now)> tick = {};  // twice a second; less often without clients
  };

  // Throws ListenError, and std::runtime_error for a file that cannot be used.
  Listener(const std::vector<boost::asio::io_context*>& loops, Options options, Handlers handlers);
  ~Listener();

  // With the port in use.
  const Endpoint& endpoint() const noexcept { return endpoint_; }
  Traffic& traffic() noexcept { return traffic_; }
  // Null without TLS.
  gateway::TlsContext* tls() const noexcept { return tls_.get(); }

  // Call it on the first loop's thread.
  void stop_accepting() { acceptor_.reset(); }
  // Accepts no more, and calls Connection::shut_down(). The loops then run out of work once their
  // connections have ended.
  void shut_down() { stop(&Connection::shut_down); }
  // The same with Connection::close().
  void close() { stop(&Connection::close); }
  // Returns false if a connection is still open after that time.
  bool wait_until_closed(Duration time_max);

 private:
  struct Loop {
    boost::asio::io_context& io;
    boost::asio::steady_timer timer{io};
    bool is_unused = false;  // so its timer is slow
    std::list<std::shared_ptr<Connection>> connections = {};
    bool stopping = false;
  };

  void accept(boost::asio::ip::tcp::socket socket);
  void serve(std::size_t index, boost::asio::ip::tcp::socket socket);
  void tick(Loop& loop);
  void wait_for_tick(Loop& loop, Duration pause);
  void stop(void (Connection::*end)());

  const Options options_;
  const Handlers handlers_;
  const std::unique_ptr<gateway::TlsContext> tls_;
  Traffic traffic_;
  std::vector<std::unique_ptr<Loop>> loops_;
  std::optional<TcpListener> acceptor_;  // of the first loop's thread
  std::size_t turn_ = 0;
  Endpoint endpoint_;
  std::mutex mutex_;
  std::condition_variable all_closed_;
};

// Null if neither file is given. Throws like the constructor of Listener.
std::unique_ptr<gateway::TlsContext> load_tls(const std::string& certificate_file,
                                              const std::string& key_file);

// Calls `load` unless the path is empty, and logs the outcome. `option` names the listener.
// A failure is also added to `problems`.
void reload_file(const std::string& path, std::string_view option,
                 std::vector<std::string>& problems, const std::function<void()>& load);

}  // namespace canopy::net
