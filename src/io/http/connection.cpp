#include "io/http/connection.hpp"

#include <algorithm>
#include <netinet/tcp.h>
#include <utility>

#include <boost/asio/post.hpp>
#include <boost/asio/ssl/stream.hpp>

#include "base/option_value.hpp"
#include "io/clock.hpp"
#include "io/http/tls_context.hpp"

namespace canopy::web {
namespace {

constexpr std::size_t read_bytes_min = 1024;
constexpr std::size_t read_bytes_max = std::size_t{64} << 10;
constexpr std::size_t write_pieces_max = 64;
constexpr auto write_timeout = std::chrono::seconds(60);
constexpr auto linger_time = std::chrono::seconds(2);

}  // namespace

using boost::asio::ip::tcp;
using boost::system::error_code;

struct Connection::TlsStream : boost::asio::ssl::stream<tcp::socket&> {
  using stream::stream;
};

Connection::Connection(tcp::socket socket, const gateway::TlsContext* tls, Traffic& traffic)
    : socket_(std::move(socket)), traffic_(traffic), read_buffer_(read_bytes_min) {
  if (tls) tls_ = std::make_unique<TlsStream>(socket_, *tls->current());
  error_code ignored;
  socket_.set_option(tcp::no_delay(true), ignored);
  // Flow control cannot see a slow reader's progress behind a large kernel buffer.
  const int unsent_max = congestion_bytes;
  ::setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_max,
               sizeof unsent_max);
  const tcp::endpoint client = socket_.remote_endpoint(ignored);
  client_address_ = format_endpoint({client.address().to_string(), client.port()});
  ++traffic_.connections;
}

Connection::~Connection() = default;

void Connection::start(std::shared_ptr<Protocol> protocol) {
  protocol_ = std::move(protocol);
  if (!tls_) return read();
  tls_->async_handshake(TlsStream::server, [self = shared_from_this()](error_code error) {
    if (error) return self->close();
    self->read();
  });
}

void Connection::read() {
  if (is_closed() || std::exchange(reading_, true)) return;
  auto done = [self = shared_from_this()](error_code error, std::size_t bytes) {
    self->reading_ = false;
    if (!error) return self->received(bytes);
    self->may_linger_ = false;
    self->finish();
  };
  if (tls_)
    tls_->async_read_some(boost::asio::buffer(read_buffer_), std::move(done));
  else
    socket_.async_read_some(boost::asio::buffer(read_buffer_), std::move(done));
}

void Connection::received(std::size_t bytes) {
  if (is_open()) {
    input_.erase(0, std::exchange(consumed_, 0)).append(read_buffer_.data(), bytes);
    traffic_.input_bytes += bytes;
  }
  // The buffer follows the traffic, so that idle connections stay small.
  const std::size_t wanted = std::clamp(bytes * 4, read_bytes_min, read_bytes_max);
  if ((bytes == read_buffer_.size() && wanted > bytes) || wanted * 4 <= read_buffer_.size())
    read_buffer_ = std::vector<char>(wanted);
  if (!is_open()) return read();
  std::shared_ptr(protocol_)->on_input();
}

void Connection::consume(std::size_t bytes) {
  if (is_closed()) return;
  traffic_.input_bytes -= bytes;
  consumed_ += bytes;
  if (consumed_ < input_.size() / 2) return;
  std::string(input()).swap(input_);
  consumed_ = 0;
}

void Connection::schedule_write() {
  writing_ = true;
  boost::asio::post(executor(), [self = shared_from_this()] { self->write_some(); });
}

void Connection::write_some() {
  if (is_closed()) return;
  deadline_ = net::mono_now() + write_timeout;
  std::vector<boost::asio::const_buffer> buffers;
  for (const std::string_view piece : output_.front(write_pieces_max))
    buffers.emplace_back(piece.data(), piece.size());
  auto done = [self = shared_from_this()](error_code error, std::size_t bytes) {
    if (error) return self->close();
    self->written(bytes);
  };
  if (tls_)
    tls_->async_write_some(buffers, std::move(done));
  else
    socket_.async_write_some(buffers, std::move(done));
}

void Connection::written(std::size_t bytes) {
  output_.consume(bytes);
  while (is_open() && !congested() && !waiting_.empty()) waiting_.pop()();
  if (unsent() != 0) return write_some();
  writing_ = false;
  deadline_ = never;
  if (state_ == State::flushing) linger();
}

void Connection::finish() {
  if (is_open()) state_ = State::flushing;
  if (!writing_ && !is_closed()) linger();
}

// Sends close_notify, without waiting for the client's. It tells the end of the output from a cut.
void Connection::end_tls() {
  SSL* const ssl = tls_->native_handle();
  writing_ = true;
  deadline_ = net::mono_now() + linger_time;
  const int received = SSL_get_shutdown(ssl) & SSL_RECEIVED_SHUTDOWN;
  SSL_set_shutdown(ssl, SSL_RECEIVED_SHUTDOWN);
  tls_->async_shutdown([self = shared_from_this()](error_code) {
    self->writing_ = false;
    if (!self->is_closed()) self->linger();
  });
  SSL_set_shutdown(ssl, SSL_SENT_SHUTDOWN | received);  // lingering still reads
}

// Closing with unread input would reset the connection and could discard the response.
void Connection::linger() {
  if (tls_ && !std::exchange(tls_ended_, true) && SSL_is_init_finished(tls_->native_handle()) != 0)
    return end_tls();
  if (!may_linger_) return close();
  state_ = State::lingering;
  deadline_ = net::mono_now() + linger_time;
  error_code ignored;
  socket_.shutdown(tcp::socket::shutdown_send, ignored);
  read();
}

void Connection::shut_down() {
  may_linger_ = false;
  if (is_open()) std::shared_ptr(protocol_)->on_shutdown();
  finish();
}

void Connection::close() {
  if (std::exchange(state_, State::closed) == State::closed) return;
  --traffic_.connections;
  traffic_.input_bytes -= input().size();
  error_code ignored;
  socket_.close(ignored);
  boost::asio::post(executor(), [protocol = std::move(protocol_),
                                 waiting = std::exchange(waiting_, {})] { protocol->on_closed(); });
}

void Connection::tick(MonoTime now) {
  if (is_closed()) return;
  if (now >= deadline_) {
    if (writing_) ++traffic_.stalled;
    close();
  } else if (is_open()) {
    std::shared_ptr(protocol_)->on_tick(now);
  }
}

}  // namespace canopy::web
