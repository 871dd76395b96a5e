#include "node/client/connection/tunnel.hpp"

#include <atomic>
#include <cstdlib>
#include <mutex>
#include <thread>

#include <boost/asio/any_completion_handler.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/websocket/stream.hpp>
#include <boost/json/parse.hpp>
#include <fmt/format.h>
#include <openssl/x509v3.h>

#include <canopy/error.hpp>

#include "base/options/option_value.hpp"
#include "base/text/excerpt.hpp"
#include "base/user_file.hpp"
#include "io/descriptors.hpp"
#include "io/pem_file.hpp"
#include "io/signal_guard.hpp"
#include "node/client/connection/failure.hpp"
#include "node/links/resolver.hpp"

namespace canopy::client {
namespace {

namespace asio = boost::asio;
namespace websocket = boost::beast::websocket;
using boost::system::error_code;
using Clock = asio::steady_timer::clock_type;

constexpr int pings_before_timeout_min = 9;
constexpr Duration tunnel_ping_interval_max = std::chrono::seconds(5);
constexpr std::size_t tunnel_chunk_bytes = std::size_t{64} << 10;

// TCP with or without TLS. It erases the types of buffers and handlers, which keeps the templates
// of Beast and of the TLS stream from multiplying.
class ServerStream {
 public:
  using executor_type = asio::ip::tcp::socket::executor_type;
  using Done = asio::any_completion_handler<void(error_code, std::size_t)>;

  explicit ServerStream(asio::io_context& io) : socket(io) {}
  executor_type get_executor() noexcept { return socket.get_executor(); }

  template <class Buffers>
  void async_read_some(const Buffers& buffers, Done done) {
    const asio::mutable_buffer first = boost::beast::buffers_front(buffers);
    tls ? tls->async_read_some(first, std::move(done))
        : socket.async_read_some(first, std::move(done));
  }

  template <class Buffers>
  void async_write_some(const Buffers& buffers, Done done) {
    output_.resize(asio::buffer_size(buffers));
    asio::buffer_copy(asio::buffer(output_), buffers);
    const asio::const_buffer bytes = asio::buffer(output_);
    tls ? asio::async_write(*tls, bytes, std::move(done))
        : asio::async_write(socket, bytes, std::move(done));
  }

  template <class Handler>
  friend void async_teardown(boost::beast::role_type, ServerStream& stream, Handler&& handler) {
    asio::post(stream.get_executor(),
               [done = std::forward<Handler>(handler)]() mutable { done(error_code()); });
  }
  friend void beast_close_socket(ServerStream& stream) {
    error_code ignored;
    stream.socket.close(ignored);
  }

  asio::ip::tcp::socket socket;
  std::optional<asio::ssl::stream<asio::ip::tcp::socket&>> tls;

 private:
  std::string output_;
};

asio::ssl::context verifying_context(const std::string& ca_file) {
  asio::ssl::context context(asio::ssl::context::tls_client);
  SSL_CTX_set_min_proto_version(context.native_handle(), TLS1_2_VERSION);
  context.set_verify_mode(asio::ssl::verify_peer);
  if (ca_file.empty()) {
    context.set_default_verify_paths();
    return context;
  }
  try {
    const std::string text =
        net::normalize_pem(net::read_pem_text(resolve_user_path(ca_file, std::getenv("HOME"))));
    error_code error;
    context.add_certificate_authority(asio::buffer(text), error);
    if (error) throw std::runtime_error("it holds no certificate in PEM format");
  } catch (const std::runtime_error& error) {
    throw UsageError(fmt::format("--server-ca {}: {}", ca_file, error.what()));
  }
  return context;
}

Failure refusal_of(const ServerAddress& server, const websocket::response_type& response) {
  const unsigned status = response.result_int();
  error_code ignored;
  const boost::json::value body = boost::json::parse(response.body(), ignored);
  const boost::json::value* message =
      body.is_object() ? body.get_object().if_contains("message") : nullptr;
  const bool explained = message != nullptr && message->is_string();
  std::string text = explained ? printable_excerpt(message->get_string(), 500)
                               : fmt::format("HTTP status {}", status);
  if (status == 401 && server.token.empty())
    text = "a token is required: give --server-token-file or CANOPY_SERVER_TOKEN";
  else if (status == 404 && explained)
    text = "it does not serve `canopy --server` at this path: check the URL";
  else if (status == 426 || (!explained && status < 500))
    text += ". The URL must lead to a daemon's --http listener, and a proxy must pass WebSockets";
  return Failure(fmt::format("{} refused the connection: {}", server.url, text),
                 status == 401 || status == 403 ? static_cast<unsigned>(errc::denied) : 0);
}

}  // namespace

class Tunnel::Relay {
 public:
  Relay(ServerAddress server, int descriptor, Duration connect_time, Opened opened)
      : server_(std::move(server)),
        connect_by_(Clock::now() + connect_time),
        local_(io_, asio::local::stream_protocol(), descriptor),
        opened_(std::move(opened)) {}

  ~Relay() {
    io_.stop();
    if (thread_.joinable()) thread_.join();
  }
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  void open() {
    if (server_.tls) {
      context_.emplace(verifying_context(server_.ca_file));
      prepare_tls();
    }
    const node::SignalGuard guard;  // for the resolver's thread too
    resolver_.resolve(server_.endpoint, [this](auto, const net::Resolver::Addresses& found) {
      if (!found) return fail(found.error().message());
      addresses_ = *found;
      connect(0, asio::error::host_not_found);
    });
    thread_ = std::thread([this] {
      const auto work = asio::make_work_guard(io_);
      io_.run();
    });
  }

  std::string problem() const {
    const std::lock_guard lock(mutex_);
    return problem_;
  }

 private:
  ServerStream& stream() { return socket_.next_layer(); }

  void note_activity() { silence_ = {}; }

  void prepare_tls() {
    SSL* const session = stream().tls.emplace(stream().socket, *context_).native_handle();
    const char* const host = server_.endpoint.host.c_str();
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(session), host) == 1) return;
    ERR_clear_error();
    if (SSL_set1_host(session, host) != 1 ||
        SSL_ctrl(session, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
                 server_.endpoint.host.data()) != 1)
      throw UsageError("--server: the host cannot be checked against a certificate");
  }

  void fail(const std::string& reason) {
    opened_(Failure(fmt::format("cannot connect to {}: {}", server_.url, reason)));
  }

  void connect(std::size_t index, error_code problem) {
    if (index == addresses_.size())
      return opened_(
          Failure(fmt::format("no daemon answers at {}: {}", server_.url, problem.message())));
    stream().socket.close(problem);
    net::open_socket(stream().socket, addresses_[index].protocol(), problem);
    if (problem) return connect(index + 1, problem);
    if (index != 0 && server_.tls) prepare_tls();
    limit_attempt(index);
    stream().socket.async_connect(addresses_[index], [this, index](error_code error) {
      if (error) return connect(index + 1, error);
      stream().socket.set_option(asio::ip::tcp::no_delay(true), error);
      if (!stream().tls) return upgrade(index);
      stream().tls->async_handshake(asio::ssl::stream_base::client,
                                    [this, index](error_code failed) {
                                      if (was_abandoned()) return connect(index + 1, failed);
                                      failed ? fail(tls_problem(failed)) : upgrade(index);
                                    });
    });
  }

  // Each address but the last gets half of the remaining time, so a silent one hides no other.
  void limit_attempt(std::size_t index) {
    const bool is_last = index + 1 == addresses_.size();
    timer_.expires_at(is_last ? Clock::time_point::max()
                              : Clock::now() + (connect_by_ - Clock::now()) / 2);
    timer_.async_wait([this](error_code error) {
      // The timer may have been set anew since this handler became due.
      if (!error && timer_.expiry() <= Clock::now()) stream().socket.close(error);
    });
  }
  bool was_abandoned() { return !stream().socket.is_open(); }

  std::string tls_problem(const error_code& error) {
    const long verdict = SSL_get_verify_result(stream().tls->native_handle());
    if (verdict == X509_V_OK)
      return fmt::format("TLS failed ({}): a daemon without --http-certificate needs http://",
                         error.message());
    if (verdict == X509_V_ERR_HOSTNAME_MISMATCH || verdict == X509_V_ERR_IP_ADDRESS_MISMATCH)
      return fmt::format("its certificate is not for {}: see `canopy ca issue --alt-name`",
                         server_.endpoint.host);
    const bool dated =
        verdict == X509_V_ERR_CERT_HAS_EXPIRED || verdict == X509_V_ERR_CERT_NOT_YET_VALID;
    return fmt::format("its certificate is not trusted ({}){}",
                       X509_verify_cert_error_string(verdict),
                       dated ? "" : ": name its authority with --server-ca or CANOPY_SERVER_CA");
  }

  void upgrade(std::size_t index) {
    socket_.set_option(websocket::stream_base::decorator([this](websocket::request_type& request) {
      request.set(boost::beast::http::field::user_agent, "canopy");
      if (!server_.token.empty())
        request.set(boost::beast::http::field::authorization, "Bearer " + server_.token);
    }));
    socket_.async_handshake(
        response_, server_.authority, server_.path + "/v1/control",
        [this, index](error_code error) {
          if (was_abandoned()) return connect(index + 1, error);
          if (error == websocket::error::upgrade_declined)
            return opened_(refusal_of(server_, response_));
          if (error)
            return fail(fmt::format(
                "no HTTP response ({}): the URL must lead to a daemon's --http listener{}",
                error.message(), server_.tls ? "" : ", with https:// if that has a certificate"));
          opened_(std::nullopt);
          start();
        });
  }

  void start() {
    socket_.binary(true);
    socket_.auto_fragment(false);
    socket_.write_buffer_bytes(tunnel_chunk_bytes);
    socket_.read_message_max(0);  // messages pass through in chunks
    socket_.control_callback(
        [this](websocket::frame_type, boost::beast::string_view) { note_activity(); });
    receive();
    send();
    keep_alive();
  }

  void receive() {
    receiving_ = true;
    note_activity();
    socket_.async_read_some(asio::buffer(incoming_), [this](error_code error, std::size_t size) {
      receiving_ = false;
      if (error) return end(error == websocket::error::closed ? "" : error.message());
      asio::async_write(local_, asio::buffer(incoming_, size),
                        [this](error_code failed, std::size_t) { failed ? end({}) : receive(); });
    });
  }

  // After a failed write, receive() still passes on what has arrived.
  void send() {
    local_.async_read_some(asio::buffer(outgoing_), [this](error_code error, std::size_t size) {
      if (error) return end({});
      socket_.async_write(asio::buffer(outgoing_, size), [this](error_code failed, std::size_t) {
        if (!failed) send();
      });
    });
  }

  void keep_alive() {
    const Duration interval =
        std::min(server_.silence_timeout / pings_before_timeout_min, tunnel_ping_interval_max);
    timer_.expires_after(interval);
    timer_.async_wait([this, interval](error_code error) {
      if (error) return;
      // Counting intervals keeps a pause of this process from looking like the server's silence.
      if (receiving_) silence_ += interval;
      if (silence_ > server_.silence_timeout)
        return end("nothing has arrived for " + format_duration(server_.silence_timeout));
      if (!std::exchange(pinging_, true))
        socket_.async_ping({}, [this](error_code) { pinging_ = false; });
      keep_alive();
    });
  }

  void end(const std::string& problem) {
    if (!local_.is_open()) return;
    const std::lock_guard lock(mutex_);
    problem_ = problem;
    error_code ignored;
    local_.close(ignored);
    stream().socket.close(ignored);
    timer_.cancel();
  }

  ServerAddress server_;
  const Clock::time_point connect_by_;
  std::optional<asio::ssl::context> context_;
  asio::io_context io_{1};
  asio::local::stream_protocol::socket local_;
  net::Resolver resolver_{io_};
  std::vector<asio::ip::tcp::endpoint> addresses_;
  websocket::stream<ServerStream, /*deflateSupported=*/false> socket_{io_};
  websocket::response_type response_;
  asio::steady_timer timer_{io_};
  std::vector<char> incoming_ = std::vector<char>(tunnel_chunk_bytes);
  std::vector<char> outgoing_ = std::vector<char>(tunnel_chunk_bytes);
  bool receiving_ = false;
  bool pinging_ = false;
  Duration silence_{};
  Opened opened_;
  mutable std::mutex mutex_;
  std::string problem_;
  std::thread thread_;
};

Tunnel::Tunnel(const ServerAddress& server, int descriptor, Duration connect_time, Opened opened)
    : relay_(std::make_unique<Relay>(server, descriptor, connect_time, std::move(opened))) {
  relay_->open();
}

Tunnel::~Tunnel() = default;

std::string Tunnel::problem() const { return relay_->problem(); }

}  // namespace canopy::client
