#include "io/http/connection.hpp"

#include <algorithm>
#include <cstring>
#include <netinet/tcp.h>
#include <utility>

#include <boost/asio/post.hpp>
#include <boost/asio/ssl/error.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/write.hpp>

#include "io/clock.hpp"
#include "io/http/tls_context.hpp"

namespace canopy::net {
namespace {

constexpr std::size_t read_bytes_min = 512;
constexpr std::size_t idle_input_bytes_max = 4096;
constexpr std::size_t write_pieces_max = 64;
constexpr auto handshake_timeout = std::chrono::seconds(10);
constexpr auto write_timeout = std::chrono::seconds(60);
constexpr auto linger_time = std::chrono::seconds(2);

}  // namespace

using boost::asio::ip::tcp;
using boost::system::error_code;

struct Connection::TlsStream : boost::asio::ssl::stream<tcp::socket&> {
  using stream::stream;
};

Endpoint client_of(const tcp::socket& socket) {
  namespace ip = boost::asio::ip;
  error_code error;
  const tcp::endpoint client = socket.remote_endpoint(error);
  if (error) return {"unknown", 0};
  if (client.address().is_v4()) return {client.address().to_string(), client.port()};
  const ip::address_v6 v6(client.address().to_v6().to_bytes());
  return {v6.is_v4_mapped() ? make_address_v4(ip::v4_mapped, v6).to_string() : v6.to_string(),
          client.port()};
}

Connection::Connection(tcp::socket socket, const gateway::TlsContext* tls, Traffic& traffic,
                       std::function<void()> closed)
    : socket_(std::move(socket)),
      traffic_(traffic),
      closed_(std::move(closed)),
      client_(client_of(socket_)),
      read_bytes_(read_bytes_min) {
  if (tls) tls_ = std::make_unique<TlsStream>(socket_, *tls->current());
  error_code ignored;
  socket_.set_option(tcp::no_delay(true), ignored);
  // Flow control cannot see a slow reader's progress behind a large kernel buffer.
  const int unsent_max = congestion_bytes;
  ::setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_max,
               sizeof unsent_max);
}

Connection::~Connection() = default;

void Connection::start(std::shared_ptr<Protocol> protocol) {
  protocol_ = std::move(protocol);
  std::string greeting = protocol_->greeting();
  if (!tls_) {
    if (!greeting.empty()) write(std::string_view(greeting));
    return begin();
  }
  deadline_ = mono_now() + handshake_timeout;
  if (greeting.empty()) return shake_hands();
  const auto bytes = std::make_shared<std::string>(std::move(greeting));
  boost::asio::async_write(socket_, boost::asio::buffer(*bytes),
                           [self = shared_from_this(), bytes](error_code error, std::size_t) {
                             error || !self->is_open() ? self->close() : self->shake_hands();
                           });
}

void Connection::begin() {
  std::shared_ptr(protocol_)->on_opened();
  read();
}

void Connection::shake_hands() {
  tls_->async_handshake(TlsStream::server, [self = shared_from_this()](error_code error) {
    if (!self->is_open()) return;
    self->deadline_ = never;
    if (!error) return self->begin();
    // A client that just disconnects, as health checks do, yields an error of another category.
    if (error.category() == boost::asio::error::get_ssl_category())
      self->protocol_->on_handshake_failed(error.message());
    self->close();
  });
}

// The buffer grows with what has arrived, so a client must send what it makes this process keep.
void Connection::make_room() {
  const std::size_t held = end_ - begin_;
  const std::size_t wanted = held + std::max(held, read_bytes_);
  const bool fits = capacity_ <= 2 * wanted;
  if (held == 0) begin_ = end_ = 0;
  if (fits && capacity_ - end_ > read_bytes_ / 2) return;  // a read that filled it makes it grow
  if (fits && capacity_ >= wanted) {
    std::memmove(input_.get(), input_.get() + begin_, held);
  } else {
    auto resized = std::make_unique_for_overwrite<char[]>(wanted);
    std::copy_n(input_.get() + begin_, held, resized.get());
    input_ = std::move(resized);
    capacity_ = wanted;
  }
  begin_ = 0;
  end_ = held;
}

void Connection::read() {
  if (is_closed() || std::exchange(reading_, true)) return;
  make_room();
  auto done = [self = shared_from_this()](error_code error, std::size_t bytes) {
    self->reading_ = false;
    if (!error) return self->received(bytes);
    // tick() has asked for a smaller buffer.
    if (error == boost::asio::error::operation_aborted && !self->is_closed()) return self->read();
    self->input_ended_ = error == boost::asio::error::eof;
    if (!self->input_ended_ || !self->is_open() ||
        !std::shared_ptr(self->protocol_)->on_end_of_input())
      self->hang_up();
  };
  // Asio would wait for another event, and the socket reports its end only once.
  if (input_ended_)
    return boost::asio::post(executor(), [done] { done(boost::asio::error::eof, 0); });
  const boost::asio::mutable_buffer room(input_.get() + end_, capacity_ - end_);
  if (tls_)
    tls_->async_read_some(room, std::move(done));
  else
    socket_.async_read_some(room, std::move(done));
}

void Connection::received(std::size_t bytes) {
  if (is_closed()) return;
  read_bytes_ =
      std::clamp(std::max(2 * bytes, read_bytes_ / 2), read_bytes_min, protocol_->read_bytes_max());
  if (!is_open() && !protocol_->reads_to_end()) return read();
  end_ += bytes;
  traffic_.input_bytes += bytes;
  std::shared_ptr(protocol_)->on_input();
}

void Connection::consume(std::size_t bytes) {
  if (is_closed()) return;
  traffic_.input_bytes -= bytes;
  begin_ += bytes;
}

bool Connection::has_more_input() const {
  error_code ignored;
  return !tls_ && socket_.available(ignored) != 0;
}

void Connection::schedule_write() {
  writing_ = true;
  boost::asio::post(executor(), [self = shared_from_this()] { self->write_some(); });
}

void Connection::write_some() {
  if (is_closed()) return;
  deadline_ = mono_now() + write_timeout;
  std::vector<boost::asio::const_buffer> buffers;
  for (const std::string_view piece : output_.front(write_pieces_max))
    buffers.emplace_back(piece.data(), piece.size());
  auto done = [self = shared_from_this()](error_code error, std::size_t bytes) {
    if (error) return self->write_failed();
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
  if (!is_closed()) std::shared_ptr(protocol_)->on_sent();
  if (state_ == State::flushing && !writing_) linger();
}

// A client that writes and closes at once resets the connection, but its input can still be read.
void Connection::write_failed() {
  if (is_closed() || !may_linger_ || !protocol_->reads_to_end()) return close();
  state_ = State::lingering;
  writing_ = false;
  tls_ended_ = true;
  deadline_ = mono_now() + linger_time;
  std::shared_ptr(protocol_)->on_output_failed();
}

// A host that leaves several retransmissions or window probes unanswered gets no more time.
void Connection::extend_write_deadline() {
  if (!is_open() || deadline_ == never) return;
  tcp_info info{};
  socklen_t size = sizeof info;
  ::getsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_INFO, &info, &size);
  if (info.tcpi_retransmits < 2 && info.tcpi_probes < 2) deadline_ = mono_now() + write_timeout;
}

void Connection::finish() {
  if (is_open()) state_ = State::flushing;
  if (!writing_ && !is_closed()) linger();
}

// Sends close_notify, without waiting for the client's. It tells the end of the output from a cut.
void Connection::end_tls() {
  SSL* const ssl = tls_->native_handle();
  writing_ = true;
  deadline_ = mono_now() + linger_time;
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
  deadline_ = mono_now() + linger_time;
  error_code ignored;
  socket_.shutdown(tcp::socket::shutdown_send, ignored);
  if (!protocol_->reads_to_end()) read();
}

void Connection::hang_up() {
  may_linger_ = false;
  finish();
}

void Connection::shut_down() {
  if (!is_open() || !std::shared_ptr(protocol_)->on_shutdown()) hang_up();
}

void Connection::close() {
  if (std::exchange(state_, State::closed) == State::closed) return;
  traffic_.input_bytes -= input().size();
  error_code ignored;
  socket_.close(ignored);
  boost::asio::post(executor(), [protocol = std::move(protocol_),
                                 waiting = std::exchange(waiting_, {})] { protocol->on_closed(); });
  closed_();
}

void Connection::tick(MonoTime now) {
  if (is_closed()) return;
  // After a failed write no more input comes, so the protocol may take its time over the rest.
  if (state_ == State::lingering && unsent() != 0 && !reading_) deadline_ = now + linger_time;
  if (now >= deadline_) {
    if (state_ != State::lingering) ++traffic_.timed_out;
    if (writing_) ++traffic_.stalled;
    close();
  } else if (is_open()) {
    // A read that has waited for a whole tick gives up the buffer of the last burst.
    if (capacity_ > idle_input_bytes_max && reading_ && !writing_ && input().empty() &&
        std::exchange(read_bytes_, read_bytes_min) == read_bytes_min) {
      error_code ignored;
      socket_.cancel(ignored);
    }
    std::shared_ptr(protocol_)->on_tick(now);
  }
}

}  // namespace canopy::net
