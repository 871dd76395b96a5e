// A client's buffered TCP or TLS connection, which one Protocol drives at a time.
//
// Everything written in one turn of the event loop is sent together. No function calls the
// protocol from within, except start(), tick() and shut_down(). Not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include <boost/asio/ip/tcp.hpp>

#include "base/fifo.hpp"
#include "base/peer.hpp"
#include "base/time.hpp"
#include "io/http/output_buffer.hpp"
#include "io/http/traffic.hpp"

namespace canopy::gateway {
class TlsContext;
}

namespace canopy::net {

class Protocol {
 public:
  virtual ~Protocol() = default;
  // What the server says first. It precedes the TLS handshake, and is not encrypted.
  virtual std::string greeting() { return {}; }
  // Whether input still arrives after the output has ended or failed, until the client closes its
  // side or the connection stops lingering.
  virtual bool reads_to_end() const { return false; }
  // The most that one read takes, once the traffic has grown to it.
  virtual std::size_t read_bytes_max() const { return std::size_t{64} << 10; }
  // Called once, when the connection can be written to.
  virtual void on_opened() {}
  virtual void on_input() = 0;
  virtual void on_tick(MonoTime now) = 0;  // twice a second
  // The kernel has taken all output.
  virtual void on_sent() {}
  // Only with reads_to_end(). Otherwise the connection closes.
  virtual void on_output_failed() {}
  // The client has closed its side. The connection ends unless this returns true.
  virtual bool on_end_of_input() { return false; }
  // The last chance to write, unless this returns true and ends the connection later.
  virtual bool on_shutdown() { return false; }
  virtual void on_handshake_failed(const std::string& /*reason*/) {}
  virtual void on_closed() {}
};

// The client's IPv4 or IPv6 address, without a scope id. The host is "unknown" if it has gone.
Endpoint client_of(const boost::asio::ip::tcp::socket& socket);

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  // `tls` is null for plain TCP. close() calls `closed`, and neither that nor `traffic` is used
  // afterwards.
  Connection(boost::asio::ip::tcp::socket socket, const gateway::TlsContext* tls, Traffic& traffic,
             std::function<void()> closed);
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Performs the TLS handshake, if any, and reads once.
  void start(std::shared_ptr<Protocol> protocol);
  // The connection must be open.
  void switch_to(std::shared_ptr<Protocol> protocol) { protocol_ = std::move(protocol); }

  // Requests one call of Protocol::on_input().
  void read();
  // Valid until the next read().
  std::string_view input() const noexcept { return {input_.get() + begin_, end_ - begin_}; }
  void consume(std::size_t bytes);
  // Whether read() is certain to complete without waiting for the client.
  bool has_more_input() const;

  // Takes a string or a shared Payload. Does nothing unless the connection is open.
  template <class Bytes>
  void write(const Bytes& bytes) {
    if (!is_open()) return;
    output_.append(bytes);
    if (!writing_) schedule_write();
  }
  std::size_t unsent() const noexcept { return output_.size(); }
  bool congested() const noexcept { return unsent() >= congestion_bytes; }
  // Call while congested. The waiting functions take turns as room becomes available.
  void when_writable(std::function<void()> resume) { waiting_.push(std::move(resume)); }
  // For a client that takes no output for now, but has shown that it is alive.
  void extend_write_deadline();

  // Closes after the output has been sent and the client has had time to read it.
  void finish();
  // Like finish(), but does not wait for the client.
  void hang_up();
  // Like hang_up(), but asks the protocol first.
  void shut_down();
  void close();
  void tick(MonoTime now);

  bool is_open() const noexcept { return state_ == State::open; }
  bool is_closed() const noexcept { return state_ == State::closed; }
  bool is_secure() const noexcept { return tls_ != nullptr; }
  const Endpoint& client() const noexcept { return client_; }
  Traffic& traffic() const noexcept { return traffic_; }
  boost::asio::any_io_executor executor() { return socket_.get_executor(); }

 private:
  static constexpr std::size_t congestion_bytes = std::size_t{256} << 10;

  enum class State : std::uint8_t { open, flushing, lingering, closed };
  struct TlsStream;

  void shake_hands();
  void begin();
  void make_room();
  void received(std::size_t bytes);
  void schedule_write();
  void write_some();
  void written(std::size_t bytes);
  void write_failed();
  void end_tls();
  void linger();

  boost::asio::ip::tcp::socket socket_;
  std::unique_ptr<TlsStream> tls_;
  Traffic& traffic_;
  const std::function<void()> closed_;
  const Endpoint client_;
  std::shared_ptr<Protocol> protocol_;
  std::unique_ptr<char[]> input_;
  std::size_t capacity_ = 0;
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  std::size_t read_bytes_;  // follows the traffic, so that idle connections stay small
  OutputBuffer output_;
  Fifo<std::function<void()>> waiting_;
  MonoTime deadline_ = never;  // of the handshake, the current write, or lingering
  State state_ = State::open;
  bool reading_ = false;
  bool input_ended_ = false;
  bool writing_ = false;
  bool tls_ended_ = false;
  bool may_linger_ = true;
};

}  // namespace canopy::net
