#include "clients/web/web_server.hpp"

#include <algorithm>
#include <sys/resource.h>

#include <boost/asio/steady_timer.hpp>

#include "clients/web/routes/router.hpp"
#include "io/clock.hpp"
#include "io/http/tls_context.hpp"
#include "io/log.hpp"
#include "io/tcp_listener.hpp"

namespace canopy::web {
namespace {

// Streams cannot use these connections up, so publishers and probes still get through.
constexpr std::size_t request_connections = 2048;
constexpr std::size_t files_kept_free = 640;  // for the store, the peers and the control socket

std::size_t usable_descriptors() {
  rlimit files{RLIM_INFINITY, RLIM_INFINITY};
  ::getrlimit(RLIMIT_NOFILE, &files);
  return files.rlim_cur - std::min<rlim_t>(files_kept_free, files.rlim_cur / 2);
}

Tokens configured_tokens(const Settings& settings) {
  if (settings.allow_anonymous) return Tokens::anonymous();
  return settings.token_file.empty() ? Tokens() : Tokens::load(settings.token_file);
}

std::unique_ptr<gateway::TlsContext> configured_tls(const Settings& settings) {
  if (settings.certificate_file.empty()) return nullptr;
  return std::make_unique<gateway::TlsContext>(settings.certificate_file, settings.key_file);
}

template <class Load>
void reload_file(const std::string& path, Load load) {
  if (path.empty()) return;
  try {
    load();
    log::info("reloaded {} for --http", path);
  } catch (const std::runtime_error& error) {
    log::error("{}: keeping the previous values", error.what());
  }
}

}  // namespace

void check_files(const Settings& settings) {
  configured_tokens(settings);
  configured_tls(settings);
}

struct Server::Parts {
  Parts(boost::asio::io_context& io, Settings given, Node& node, const NodeOptions& options)
      : settings(std::move(given)),
        backend{{node, options.cluster, options.payload_bytes_max, settings.request_bytes_max,
                 configured_tokens(settings)},
                options.data_directory},
        router(backend,
               {settings.listen->host, settings.hosts, settings.origins, settings.allow_anonymous},
               std::min(settings.streams_max,
                        descriptors - std::min(request_connections, descriptors / 2))),
        timer(io) {}

  void load_certificate() {
    tls = configured_tls(settings);
    if (tls) backend.certificate_expiry = tls->expiry();
  }

  void accept(boost::asio::ip::tcp::socket socket) {
    Traffic& traffic = backend.hub.traffic;
    // A new descriptor has the lowest free number, so all below it are in use.
    if (traffic.connections >= settings.streams_max + request_connections ||
        static_cast<std::size_t>(socket.native_handle()) >= descriptors) {
      ++traffic.connections_refused;
      if (log_limit.allow())
        log::warn(
            "refused an HTTP connection, with {} open: raise --limit-http-streams or the limit on "
            "open files",
            traffic.connections);
      return;
    }
    const auto connection = std::make_shared<Connection>(std::move(socket), tls.get(), traffic);
    connections.push_back(connection);
    connection->start(
        std::make_shared<HttpSession>(connection, settings.request_bytes_max, traffic,
                                      [this](const auto& session) { router.handle(session); }));
  }

  // One timer serves the deadlines and heartbeats of all connections.
  void tick() {
    const MonoTime now = net::mono_now();
    for_each_connection([now](Connection& connection) { connection.tick(now); });
    std::erase_if(connections, [](const auto& connection) { return connection.expired(); });
    backend.hub.access.expire(now);
    backend.hub.encoder.clear();
    if (backend.gateway) backend.gateway->expire(now);
    timer.expires_after(std::chrono::seconds(1));
    timer.async_wait([this](error_code error) {
      if (!error && listener) tick();
    });
  }

  void for_each_connection(const std::function<void(Connection&)>& use) const {
    for (const auto& weak : connections)
      if (const auto connection = weak.lock()) use(*connection);
  }

  const Settings settings;
  const std::size_t descriptors = usable_descriptors();
  Backend backend;
  Router router;
  boost::asio::steady_timer timer;
  std::unique_ptr<gateway::TlsContext> tls;
  std::optional<net::TcpListener> listener;
  // A connection and its protocol own each other until it closes.
  std::vector<std::weak_ptr<Connection>> connections;
  std::string url;
  net::LogLimit log_limit;
};

Server::Server(boost::asio::io_context& io, const Settings& settings, Node& node,
               const NodeOptions& node_options, Gateway* gateway)
    : parts_(std::make_unique<Parts>(io, settings, node, node_options)) {
  parts_->load_certificate();
  if (gateway)
    parts_->backend.gateway = std::make_shared<GatewayClient>(io.get_executor(), *gateway);
  parts_->listener.emplace(
      io, *settings.listen, [this](auto socket) { parts_->accept(std::move(socket)); }, "--http");
  parts_->url =
      (parts_->tls ? "https://" : "http://") + format_endpoint(parts_->listener->endpoint());
  parts_->tick();
  if (settings.allow_anonymous)
    log::warn(
        "the HTTP API and the console accept unauthenticated requests (--http-allow-anonymous)");
}

Server::~Server() { parts_->for_each_connection(&Connection::close); }

const std::string& Server::url() const noexcept { return parts_->url; }

void Server::reload() {
  const Settings& settings = parts_->settings;
  reload_file(settings.token_file,
              [&] { parts_->backend.hub.tokens = configured_tokens(settings); });
  reload_file(settings.certificate_file, [&] { parts_->load_certificate(); });
}

void Server::report_not_ready() noexcept { parts_->backend.stopping = true; }

void Server::release_gateway() {
  if (const auto gateway = std::exchange(parts_->backend.gateway, nullptr)) gateway->expire(never);
}

void Server::stop() {
  parts_->listener.reset();
  parts_->timer.cancel();
  parts_->for_each_connection(&Connection::shut_down);
}

}  // namespace canopy::web
