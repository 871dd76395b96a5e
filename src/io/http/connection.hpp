// A client's buffered TCP or TLS connection, which one Protocol drives at a time.
//
// Everything written in one turn of the event loop is sent together. No function calls the
// protocol from within, except tick() and shut_down(). Not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <boost/asio/ip/tcp.hpp>

#include "base/fifo.hpp"
#include "base/time.hpp"
#include "io/http/output_buffer.hpp"
#include "io/http/traffic.hpp"

namespace canopy::gateway {
class TlsContext;
}

namespace canopy::web {

class Protocol {
 public:
  virtual ~Protocol() = default;
  virtual void on_input() = 0;
  virtual void on_tick(MonoTime now) = 0;  // about once a second
  virtual void on_shutdown() {}            // the last chance to write
  virtual void on_closed() {}
};

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  // `tls` is null for plain TCP. `traffic` is not used after close().
  Connection(boost::asio::ip::tcp::socket socket, const gateway::TlsContext* tls, Traffic& traffic);
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Performs the TLS handshake, if any, and reads once.
  void start(std::shared_ptr<Protocol> protocol);
  // The connection must be open.
  void switch_to(std::shared_ptr<Protocol> protocol) { protocol_ = std::move(protocol); }

  // Requests one call of Protocol::on_input(). The connection closes at the end of the input.
  void read();
  // Valid until the next read() or consume().
  std::string_view input() const noexcept { return std::string_view(input_).substr(consumed_); }
  void consume(std::size_t bytes);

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

  // Closes after the output has been sent and the client has had time to read it.
  void finish();
  // Like finish(), but tells the protocol first and does not wait for the client.
  void shut_down();
  void close();
  void tick(MonoTime now);

  bool is_open() const noexcept { return state_ == State::open; }
  bool is_closed() const noexcept { return state_ == State::closed; }
  const std::string& client_address() const noexcept { return client_address_; }
  boost::asio::any_io_executor executor() { return socket_.get_executor(); }

 private:
  static constexpr std::size_t congestion_bytes = std::size_t{256} << 10;

  enum class State : std::uint8_t { open, flushing, lingering, closed };
  struct TlsStream;

  void received(std::size_t bytes);
  void schedule_write();
  void write_some();
  void written(std::size_t bytes);
  void end_tls();
  void linger();

  boost::asio::ip::tcp::socket socket_;
  std::unique_ptr<TlsStream> tls_;
  Traffic& traffic_;
  std::string client_address_;
  std::shared_ptr<Protocol> protocol_;
  std::vector<char> read_buffer_;
  std::string input_;
  std::size_t consumed_ = 0;
  OutputBuffer output_;
  Fifo<std::function<void()>> waiting_;
  MonoTime deadline_ = never;  // of the current write, or of lingering
  State state_ = State::open;
  bool reading_ = false;
  bool writing_ = false;
  bool tls_ended_ = false;
  bool may_linger_ = true;
};

}  // namespace canopy::web
