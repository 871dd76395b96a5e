#include "clients/web/transport/websocket.hpp"

#include <utility>

#include <boost/asio/post.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/websocket/stream.hpp>
#include <fmt/format.h>

#include "base/base64.hpp"
#include "io/http/burst_executor.hpp"

namespace canopy::clients::web {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
using boost::system::error_code;

constexpr unsigned final_frame_bit = 0x80;
// Commands and pings cause output, so reading pauses while this much is unsent.
constexpr std::size_t unsent_bytes_max = std::size_t{4} << 20;
constexpr std::size_t read_step_bytes = std::size_t{64} << 10;
constexpr std::size_t kept_buffer_bytes_max = std::size_t{4} << 10;

// Presents a Connection to Beast as a stream. A write is always complete, so Beast's frames cannot
// interleave with other frames.
class BeastStream {
 public:
  using executor_type = net::BurstExecutor;

  explicit BeastStream(std::shared_ptr<Connection> connection)
      : connection_(std::move(connection)) {}

  executor_type get_executor() noexcept { return executor_; }
  Connection& connection() { return *connection_; }
  const std::string& close_frame() const { return close_frame_; }

  void wake() {
    if (retry_) std::exchange(retry_, nullptr)();
  }

  template <class Buffers>
  std::size_t read_some(const Buffers& buffers) {
    const std::string_view input = connection_->input();
    const std::size_t size = asio::buffer_copy(buffers, asio::buffer(input.data(), input.size()));
    connection_->consume(size);
    return size;
  }
  template <class Buffers>
  std::size_t read_some(const Buffers& buffers, error_code& error) {
    error = {};
    return read_some(buffers);
  }

  template <class Buffers>
  std::size_t write_some(const Buffers& buffers) {
    std::string bytes(asio::buffer_size(buffers), '\0');
    asio::buffer_copy(asio::buffer(bytes), buffers);
    // The reader sends a close frame, once it knows the reason.
    if (bytes.starts_with(
            static_cast<char>(final_frame_bit | static_cast<unsigned>(Opcode::close))))
      close_frame_ = bytes;
    else
      connection_->write(bytes);
    return bytes.size();
  }
  template <class Buffers>
  std::size_t write_some(const Buffers& buffers, error_code& error) {
    error = {};
    return write_some(buffers);
  }

  template <class Buffers, class Handler>
  void async_read_some(const Buffers& buffers, Handler handler) {
    if (!connection_->is_open()) return complete(std::move(handler), asio::error::eof, 0);
    const bool blocked = connection_->unsent() > unsent_bytes_max;
    if (!blocked && !connection_->input().empty())
      return complete(std::move(handler), {}, read_some(buffers));
    retry_ = [this, buffers, kept = std::make_shared<Handler>(std::move(handler))] {
      async_read_some(buffers, std::move(*kept));
    };
    if (blocked)
      connection_->when_writable([this] { wake(); });
    else
      connection_->read();
  }

  template <class Buffers, class Handler>
  void async_write_some(const Buffers& buffers, Handler handler) {
    complete(std::move(handler), {}, write_some(buffers));
  }

  template <class Handler>
  friend void async_teardown(beast::role_type, BeastStream& stream, Handler&& handler) {
    asio::post(stream.get_executor(),
               [done = std::forward<Handler>(handler)]() mutable { done(error_code()); });
  }
  friend void beast_close_socket(BeastStream& stream) {
    if (stream.close_frame_.empty()) stream.connection_->finish();
  }

 private:
  template <class Handler>
  void complete(Handler handler, error_code error, std::size_t size) {
    asio::post(get_executor(),
               [done = std::move(handler), error, size]() mutable { done(error, size); });
  }

  const std::shared_ptr<Connection> connection_;
  const net::BurstExecutor executor_ = net::BurstExecutor::on(connection_->executor());
  std::function<void()> retry_;
  std::string close_frame_;
};

class BeastReader final : public WebSocketReader, public std::enable_shared_from_this<BeastReader> {
 public:
  BeastReader(const std::shared_ptr<Connection>& connection, std::size_t bytes_max, Handler handler)
      : stream_(connection), bytes_max_(bytes_max), handler_(std::move(handler)) {
    stream_.read_message_max(bytes_max);
  }

  bool handshake(const gateway::Request& request) {
    beast::http::request<beast::http::empty_body> upgrade(beast::http::verb::get, "/", 11);
    for (const gateway::Field& field : request.fields) upgrade.insert(field.name, field.value);
    // A browser drops the connection unless the server selects one of the offered subprotocols.
    if (beast::http::token_list(request.field("sec-websocket-protocol")).exists("canopy"))
      stream_.set_option(beast::websocket::stream_base::decorator([](auto& response) {
        response.set(beast::http::field::sec_websocket_protocol, "canopy");
      }));
    error_code error;
    stream_.accept(upgrade, error);
    return !error;
  }

  void read() override {
    if (state_ == State::handling) state_ = State::handling_then_reading;
    if (state_ != State::paused) return;
    state_ = State::reading;
    stream_.async_read_some(
        message_, read_step_bytes,
        [self = shared_from_this()](error_code error, std::size_t) { self->received(error); });
  }

  void wake() override { stream_.next_layer().wake(); }

 private:
  // The handler uses the buffer, so a read that it asks for starts when it has returned.
  enum class State : std::uint8_t { paused, reading, handling, handling_then_reading };

  void received(error_code error) {
    Connection& connection = stream_.next_layer().connection();
    if (!connection.is_open()) return connection.finish();
    if (error) return close(error);
    state_ = State::paused;
    if (!stream_.is_message_done()) return read();
    state_ = State::handling;
    handler_({static_cast<const char*>(message_.data().data()), message_.size()},
             stream_.got_binary());
    message_.clear();
    if (message_.capacity() > kept_buffer_bytes_max) message_.shrink_to_fit();
    const State asked = std::exchange(state_, State::paused);
    if (asked == State::handling_then_reading) read();
  }

  // Beast's close frames have a code, but no reason.
  void close(error_code error) {
    constexpr std::size_t bare_frame_size = 4;
    constexpr std::size_t reason_bytes_max = 123;
    Connection& connection = stream_.next_layer().connection();
    const std::string& frame = stream_.next_layer().close_frame();
    if (error == beast::websocket::error::closed || frame.size() != bare_frame_size) {
      if (!frame.empty()) connection.write(frame);
      return connection.finish();
    }
    const auto code = static_cast<CloseCode>(static_cast<unsigned char>(frame[2]) << 8 |
                                             static_cast<unsigned char>(frame[3]));
    close_websocket(
        connection, code,
        code == CloseCode::too_large
            ? fmt::format("the message is too long: the limit is {} bytes (--limit-http-request)",
                          bytes_max_)
            : error.message().substr(0, reason_bytes_max));
  }

  beast::websocket::stream<BeastStream, /*deflateSupported=*/false> stream_;
  const std::size_t bytes_max_;
  const Handler handler_;
  beast::flat_buffer message_;
  State state_ = State::paused;
};

}  // namespace

std::string frame_header(Opcode opcode, std::size_t size) {
  char header[10] = {static_cast<char>(final_frame_bit | static_cast<unsigned>(opcode)),
                     static_cast<char>(size)};
  std::size_t length = 2;
  if (size >= 126) {
    const bool is_long = size > 0xffff;
    header[1] = is_long ? 127 : 126;
    for (int shift = is_long ? 56 : 8; shift >= 0; shift -= 8)
      header[length++] = static_cast<char>(std::uint64_t{size} >> shift);
  }
  return {header, length};
}

void close_websocket(Connection& connection, CloseCode code, std::string_view reason) {
  const auto number = static_cast<unsigned>(code);
  std::string body{static_cast<char>(number >> 8), static_cast<char>(number)};
  body += reason;
  connection.write(frame_header(Opcode::close, body.size()) + body);
  connection.finish();
}

std::string offered_token(const gateway::Request& request) {
  constexpr std::string_view prefix = "bearer.";
  for (const std::string_view offer :
       beast::http::token_list(request.field("sec-websocket-protocol")))
    if (offer.starts_with(prefix)) return from_base64url(offer.substr(prefix.size())).value_or("");
  return {};
}

std::shared_ptr<WebSocketReader> WebSocketReader::accept(
    const std::shared_ptr<Connection>& connection, const gateway::Request& request,
    std::size_t message_bytes_max, Handler handler) {
  auto reader = std::make_shared<BeastReader>(connection, message_bytes_max, std::move(handler));
  if (reader->handshake(request)) return reader;
  connection->finish();
  return nullptr;
}

}  // namespace canopy::clients::web
