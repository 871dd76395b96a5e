#include "clients/nats/nats_settings.hpp"

namespace canopy::clients::nats {
namespace {

using OptionProblem = std::optional<std::string>;

OptionProblem check_file(const std::string& path) {
  return path.empty() ? OptionProblem("give a file, or leave the option out") : std::nullopt;
}

OptionProblem check_combination(const Settings& settings, const std::string& http_token_file) {
  const bool has_access = settings.allow_anonymous || !settings.token_file.empty();
  if (settings.certificate_file.empty() != settings.key_file.empty())
    return "--nats-certificate and --nats-key must be given together";
  if (!settings.listen && (has_access || settings.advertise || !settings.key_file.empty()))
    return "the --nats-* options need --nats HOST:PORT";
  if (settings.allow_anonymous && !settings.token_file.empty())
    return "give either --nats-token-file or --nats-allow-anonymous, not both";
  if (settings.listen && !has_access && http_token_file.empty())
    return "--nats needs --nats-token-file, --http-token-file or --nats-allow-anonymous";
  if (settings.advertise && settings.no_advertise)
    return "give either --nats-advertise or --nats-no-advertise, not both";
  if (settings.advertise && settings.advertise->port == 0)
    return "--nats-advertise needs a port other than 0";
  return std::nullopt;
}

}  // namespace

void declare_options(OptionTable& table, Settings& settings, const std::string& http_token_file) {
  using namespace std::chrono_literals;
  table.add("nats", settings.listen, "address for clients of the NATS protocol");
  table.add("nats-advertise", settings.advertise,
            "address that NATS clients are told to reconnect to, if it differs from --nats");
  table.add("nats-no-advertise", settings.no_advertise,
            "tell NATS clients no addresses to reconnect to, as behind a load balancer");
  table
      .add("nats-token-file", settings.token_file,
           "tokens for NATS clients, if they differ from those of --http-token-file; reloaded on "
           "SIGHUP")
      .value_name("FILE")
      .check(check_file);
  table.add("nats-allow-anonymous", settings.allow_anonymous,
            "let every NATS client publish and subscribe, without a token");
  table
      .add("nats-certificate", settings.certificate_file,
           "require TLS on --nats, with this certificate chain in PEM; reloaded on SIGHUP")
      .value_name("FILE")
      .check(check_file);
  table.add("nats-key", settings.key_file, "the key of --nats-certificate in PEM")
      .value_name("FILE")
      .check(check_file);
  table
      .add("nats-ping-interval", settings.ping_interval,
           "time between PINGs to a NATS client; it is disconnected after two without an answer")
      .range(Duration(500ms), Duration(1h));
  table
      .add("nats-connect-timeout", settings.connect_timeout,
           "time for a NATS client to send its token, after any TLS handshake")
      .range(Duration(500ms), Duration(10min));
  table.add("nats-disconnect-on-loss", settings.disconnects_on_loss,
            "disconnect a NATS client that has lost messages on their way to it (on by default)");
  table
      .add("nats-shutdown-notice", settings.shutdown_notice,
           "how long NATS clients may stay after they were told of a shutdown")
      .range(Duration(0s), Duration(10min));
  table
      .add("nats-shutdown-spread", settings.shutdown_spread,
           "time over which the remaining NATS clients are disconnected, one by one, after "
           "--nats-shutdown-notice")
      .range(Duration(0s), Duration(10min));
  table.add("limit.nats-connections", settings.connections_max, "maximum number of NATS clients")
      .range(1, 1'000'000);
  table
      .add("limit.nats-subscriptions", settings.subscriptions_max,
           "maximum number of subscriptions of one NATS client")
      .range(1, 1'000'000);
  table.check(
      [&settings, &http_token_file] { return check_combination(settings, http_token_file); });
}

}  // namespace canopy::clients::nats
