#include "clients/web/web_server.hpp"

#include <algorithm>

#include "base/options/option_value.hpp"
#include "clients/web/routes/router.hpp"
#include "io/counter_registry.hpp"
#include "io/file_limit.hpp"
#include "io/http/tls_context.hpp"
#include "io/log.hpp"
#include "node/bootstrap/advertise.hpp"

namespace canopy::clients::web {
namespace {

// Streams cannot use these connections up, so publishers and probes still get through.
constexpr std::size_t request_connections = 2048;

Tokens configured_tokens(const Settings& settings) {
  if (settings.allow_anonymous) return Tokens::anonymous();
  return settings.token_file.empty() ? Tokens()
                                     : Tokens::load(settings.token_file, "--http-token-file");
}

net::HttpProtocolOptions protocol_options(const Settings& settings) {
  using std::chrono::seconds;
  return {.limits = {.body_bytes_max = settings.request_bytes_max,
                     .body_option = "--limit-http-request"},
          .first_idle_max = seconds(30),
          .idle_max = seconds(120),
          .head_max = seconds(30)};
}

}  // namespace

void check_files(const Settings& settings) {
  configured_tokens(settings);
  net::load_tls(settings.certificate_file, settings.key_file);
}

struct Server::Parts {
  Parts(boost::asio::io_context& io, Settings given, Hub& hub, const std::string& data_directory)
      : settings(std::move(given)),
        backend{{hub, settings.request_bytes_max, configured_tokens(settings)}, data_directory},
        router(backend,
               {settings.listen->host, settings.hosts, settings.origins, settings.allow_anonymous},
               std::min(settings.streams_max,
                        descriptors - std::min(request_connections, descriptors / 2)),
               settings.is_exposed(*settings.listen)),
        listener({&io},
                 {*settings.listen, "--http", settings.streams_max + request_connections,
                  descriptors, settings.certificate_file, settings.key_file},
                 {std::bind_front(&Parts::serve, this), std::bind_front(&Parts::refused, this),
                  std::bind_front(&Parts::tick, this)}) {
    backend.listener = &listener;
    hub.counters["--http"] = [this] {
      const net::Traffic& traffic = listener.traffic();
      std::vector<Counter> all;
      const CounterSink add = counter_sink(all);
      add(traffic.refused + backend.counts.refused,
          {"http.connections_refused", "Connections and streams refused at a limit.",
           warns("limit", "HTTP connections or streams were refused",
                 "Raise --limit-http-streams, or the limit on open files.")});
      add(traffic.stalled,
          {"http.stalled", "Clients disconnected for not reading.",
           warns("loss", "HTTP clients were disconnected for not reading",
                 "Speed up the clients, or let them resume from a durable group.")});
      return all;
    };
    if (listener.tls())
      hub.certificates["--http-certificate"] = [this] { return listener.tls()->term(); };
  }
  ~Parts() {
    backend.hub.certificates.erase("--http-certificate");
    backend.hub.counters.erase("--http");
  }

  std::shared_ptr<HttpSession> serve(std::size_t /*loop*/,
                                     const std::shared_ptr<Connection>& connection) {
    return std::make_shared<HttpSession>(
        connection, protocol, std::bind_front(&Router::handle, &router),
        std::bind_front(&SitePolicy::lists_origin, &router.sites()));
  }

  void refused(const Endpoint& /*client*/) {
    if (log_limit.allow())
      log::warn(
          "refused an HTTP connection, with {} open: raise --limit-http-streams or the limit on "
          "open files",
          listener.traffic().connections.load());
  }

  void tick(MonoTime now) {
    backend.hub.access.expire(now);
    backend.encoder.clear();
  }

  const Settings settings;
  const net::HttpProtocolOptions protocol = protocol_options(settings);
  const std::size_t descriptors = node::client_descriptors_max();
  Backend backend;
  Router router;
  net::LogLimit log_limit;
  net::Listener listener;
};

Server::Server(boost::asio::io_context& io, const Settings& settings, Hub& hub,
               const std::string& data_directory)
    : parts_(std::make_unique<Parts>(io, settings, hub, data_directory)) {
  if (settings.allow_anonymous)
    log::warn(
        "the HTTP API and the console accept unauthenticated requests (--http-allow-anonymous)");
}

Server::~Server() = default;

std::string Server::url() const {
  const Endpoint bound = parts_->listener.endpoint();
  Endpoint address = node::reachable_address(bound, parts_->backend.hub.node.self().addresses);
  if (!tls()) return "http://" + format_endpoint(address);
  const Settings& settings = parts_->settings;
  const std::string host = tls()->url_host(bound.host, address.host);
  const bool accepts_any_host = !settings.allow_anonymous && settings.hosts.empty();
  if (accepts_any_host || std::ranges::count(settings.hosts, host) != 0) address.host = host;
  return "https://" + format_endpoint(address);
}

const Tokens& Server::tokens() const { return parts_->backend.tokens; }

const gateway::TlsContext* Server::tls() const { return parts_->listener.tls(); }

void Server::reload() {
  const Settings& settings = parts_->settings;
  auto& problems = parts_->backend.hub.reload_problems;
  net::reload_file(settings.token_file, "--http", problems,
                   [&] { parts_->backend.tokens = configured_tokens(settings); });
  net::reload_file(settings.certificate_file, "--http", problems,
                   [&] { parts_->listener.tls()->reload(); });
}

void Server::stop() { parts_->listener.shut_down(); }

}  // namespace canopy::clients::web
