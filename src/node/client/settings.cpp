#include "node/client/settings.hpp"

#include <cstdlib>

#include <fmt/format.h>
#include <unistd.h>

#include "base/user_file.hpp"
#include "io/directories.hpp"

namespace canopy::client {
namespace {

constexpr std::size_t servers_max = 64;
constexpr std::chrono::seconds connect_time_max{10};

bool is_tuned(const Tuning& tuning) {
  return tuning.leaf_heartbeat || tuning.lease || tuning.probe_timeout || tuning.probe_retries ||
         tuning.probes_per_second || tuning.entry_probe_min || tuning.entry_probe_max ||
         tuning.parent_heartbeat || tuning.parent_heartbeats_missed || tuning.child_refresh ||
         tuning.child_expiry || tuning.request_timeout || tuning.root_replicas ||
         tuning.children_max || tuning.path_collapse;
}

void refuse_peer_options(const NodeOptions& options) {
  const NodeOptions usual;
  const TlsOptions& tls = options.tls;
  const std::pair<const char*, bool> given[] = {
      {"join", options.join != usual.join},
      {"listen", options.listen != usual.listen},
      {"advertise", options.advertise != usual.advertise},
      {"found", options.found != usual.found},
      {"zone", options.zone != usual.zone},
      {"profile", options.profile != usual.profile},
      {"digit_bits", options.digit_bits != usual.digit_bits},
      {"leaf_set_size", options.leaf_set_size != usual.leaf_set_size},
      {"group_creators", options.group_creators != usual.group_creators},
      {"group_operators", options.group_operators != usual.group_operators},
      {"secret_file", options.secret_file != usual.secret_file},
      {"allow_any_peer", options.allow_any_peer != usual.allow_any_peer},
      {"leave_cluster", options.leave_cluster != usual.leave_cluster},
      {"relay", options.relay != usual.relay},
      {"publish_messages_per_second",
       options.publish_messages_per_second != usual.publish_messages_per_second},
      {"publish_bytes_per_second",
       options.publish_bytes_per_second != usual.publish_bytes_per_second},
      {"tuning", is_tuned(options.tuning)},
      {"tls", !(tls.ca_file + tls.certificate_file + tls.key_file + tls.crl_file).empty()}};
  for (const auto& [name, is_given] : given)
    if (is_given)
      throw UsageError(fmt::format(
          "`{}` is an option of a peer, and this node is the client of a daemon: leave it out",
          name));
}

// The application may change its working directory before the next connection.
std::string fixed_path(std::string path) {
  if (!path.empty()) path = resolve_user_path(path, std::getenv("HOME"));
  files::make_absolute(path);
  return path;
}

std::vector<DaemonAddress> servers_of(const ClientOptions& options) {
  if (!options.control.empty()) throw UsageError("give either a control socket or servers");
  if (options.servers.size() > servers_max)
    throw UsageError(fmt::format("give at most {} servers", servers_max));
  if (!options.token.empty() && !options.token_file.empty())
    throw UsageError("give either the server's token or its file");
  if (const auto silence = options.silence_timeout;
      silence.count() != 0 &&
      (silence < std::chrono::seconds(1) || silence > std::chrono::hours(1)))
    throw UsageError("the server's silence timeout must be between 1 s and 1 h");
  const std::string token = options.token.empty()
                                ? read_server_token(options.token_file)
                                : parse_server_token(options.token, "the server's token");
  const char* const ca_variable = std::getenv("CANOPY_SERVER_CA");
  std::vector<DaemonAddress> daemons;
  for (const std::string& url : options.servers) {
    ServerAddress server = parse_server_url(url, "server");
    if (!server.tls && !options.ca_file.empty())
      throw UsageError("the server's CA file needs an https:// URL");
    server.token = token;
    server.silence_timeout = options.silence_timeout;
    server.token_file = fixed_path(options.token_file);
    server.ca_file =
        fixed_path(options.ca_file.empty() && ca_variable ? ca_variable : options.ca_file);
    daemons.push_back({server.url, server, connect_time_max});
  }
  return daemons;
}

}  // namespace

std::vector<DaemonAddress> daemons_of(const NodeOptions& options) try {
  const ClientOptions& given = options.client;
  if (given.is_set()) refuse_peer_options(options);
  if (!given.servers.empty()) return servers_of(given);
  if (!(given.token + given.token_file + given.ca_file).empty())
    throw UsageError("a server's token or CA file needs a server");
  if (given.control.empty()) return {};
  if (given.control.find("://") != std::string::npos)
    throw UsageError("`control` takes the path of a socket: give a URL as a server");
  return {{fixed_path(given.control), std::nullopt, connect_time_max}};
} catch (const std::runtime_error& error) {
  throw StartError(error.what());
}

// A data directory belongs to one name.
std::string default_name(const NodeOptions& options) {
  return options.data_directory.empty() ? fmt::format("client-{}", ::getpid()) : "client";
}

}  // namespace canopy::client
