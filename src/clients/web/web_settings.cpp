#include "clients/web/web_settings.hpp"

#include "gateway/aws/cors.hpp"
#include "io/http/http_text.hpp"
#include "node/bootstrap/advertise.hpp"

namespace canopy::clients::web {
namespace {

using OptionProblem = std::optional<std::string>;

OptionProblem check_http_file(const std::string& path) {
  return path.empty() ? OptionProblem("give a file, or leave the option out") : std::nullopt;
}

OptionProblem check_http_host(const std::string& host) {
  if (gateway::is_authority(host)) return std::nullopt;
  return "give a host name, such as canopy.example.com";
}

OptionProblem check_http_origin(const std::string& origin) {
  if (gateway::CorsPolicy::is_valid_origin(origin)) return std::nullopt;
  return "give an origin without a path, such as https://app.example.com, or *";
}

OptionProblem check_http_combination(const Settings& settings) {
  if (!settings.listen && (settings.has_files() || settings.allow_anonymous ||
                           !settings.hosts.empty() || !settings.origins.empty()))
    return "the --http-* options need --http HOST:PORT";
  if (settings.allow_anonymous && !settings.token_file.empty())
    return "give either --http-token-file or --http-allow-anonymous, not both";
  if (settings.certificate_file.empty() != settings.key_file.empty())
    return "--http-certificate and --http-key must be given together";
  if (!settings.token_file.empty() && settings.key_file.empty() &&
      settings.is_exposed(*settings.listen))
    return "--http is not on loopback, so its tokens need TLS: give --http-certificate and "
           "--http-key, or --trusted-network if nobody can watch the traffic";
  return std::nullopt;
}

}  // namespace

bool Settings::is_exposed(const Endpoint& address) const {
  return !trusted_network && !node::is_loopback(address);
}

void declare_options(OptionTable& table, Settings& settings) {
  table.add("http", settings.listen,
            "address for metrics, health checks, the HTTP API and the web console");
  table
      .add("http-token-file", settings.token_file,
           "bearer tokens for the HTTP API and the console: one per line, followed by its rights "
           "(watch, work, inspect, publish, send, queue, admin); reloaded on SIGHUP")
      .value_name("FILE")
      .check(check_http_file);
  table.add("http-allow-anonymous", settings.allow_anonymous,
            "give every client of the HTTP API and the console all rights, without a token");
  table
      .add("http-certificate", settings.certificate_file,
           "serve --http over TLS with this certificate chain in PEM; reloaded on SIGHUP")
      .value_name("FILE")
      .check(check_http_file);
  table.add("http-key", settings.key_file, "the key of --http-certificate in PEM")
      .value_name("FILE")
      .check(check_http_file);
  table
      .add("http-host", settings.hosts,
           "host name by which clients reach --http, besides localhost and IP addresses")
      .value_name("NAME")
      .check(check_http_host);
  table.add("http-origin", settings.origins, "origin of web pages that may use the HTTP API, or *")
      .value_name("ORIGIN")
      .check(check_http_origin);
  table.add("trusted-network", settings.trusted_network,
            "beyond loopback, let --http and --nats take tokens without TLS, and serve /metrics "
            "without a token");
  table
      .add("limit.http-streams", settings.streams_max,
           "maximum number of event streams and WebSocket connections")
      .range(1, 1'000'000);
  table
      .add("limit.http-request", settings.request_bytes_max,
           "largest request body or WebSocket message on --http")
      .bytes()
      .range(1024, std::size_t{64} << 20);
  table.check([&settings] { return check_http_combination(settings); });
}

}  // namespace canopy::clients::web
