#include "daemon/daemon_settings.hpp"

#include <filesystem>
#include <sys/un.h>

#include <fmt/format.h>
#include <unistd.h>

#include "base/options/option_value.hpp"
#include "base/text.hpp"
#include "base/uuid.hpp"
#include "clients/control/control_path.hpp"
#include "node/convert/access_text.hpp"
#include "node/links/local_access.hpp"
#include "node/overlay_config.hpp"

namespace canopy::node {
namespace {

using namespace std::chrono_literals;

std::optional<std::string> check_name(const std::string& name) {
  if (is_valid_name(name)) return std::nullopt;
  return "give 1 to 255 bytes of printable text";
}

std::optional<std::string> check_directory(const std::string& path) {
  if (!path.empty()) return std::nullopt;
  return "give a directory, or omit the option to run without storage";
}

std::optional<std::string> check_peer(const Endpoint& endpoint) {
  if (endpoint.port != 0) return std::nullopt;
  return "give the port that the peer listens on";
}

std::optional<std::string> check_control_group(const DaemonSettings& settings) {
  if (settings.control_group.empty()) return std::nullopt;
  if (!net::find_user_group(settings.control_group))
    return fmt::format("control-group: there is no user group '{}'", settings.control_group);
  const std::string socket = control_path(settings);
  const auto normal = [](const std::string& path) {
    return std::filesystem::absolute(path).lexically_normal().string();
  };
  const bool in_data =
      !settings.data.empty() && normal(socket).starts_with(normal(settings.data + "/"));
  if (socket != default_control_path() && !in_data) return std::nullopt;
  return fmt::format(
      "control-group: {} is in a private directory: give --control a path that the group can reach",
      socket);
}

std::optional<std::string> check_socket_path(const std::string& path) {
  if (!path.empty() && path.size() < sizeof(sockaddr_un::sun_path)) return std::nullopt;
  return fmt::format("a socket path must have 1 to {} bytes", sizeof(sockaddr_un::sun_path) - 1);
}

void declare_place(OptionTable& table, DaemonSettings& settings) {
  table.add("name", settings.name, "peer name, unique in the cluster; defaults to the host name")
      .check(check_name);
  table.add("listen", settings.listen, "address to listen on for peers; port 0 picks a free port");
  table
      .add("advertise", settings.advertise,
           "address that other peers connect to, if it differs from --listen")
      .check(check_peer);
  table
      .add("join", settings.join,
           "address of a peer (a seed) to bootstrap from; all peers can have the same list")
      .check(check_peer);
  table.add("found", settings.found, "start a new cluster if no --join peer answers");
  table
      .add("leave-cluster", settings.leave_cluster,
           "leave the cluster with this UUID in order to join another; queues are kept")
      .value_name("UUID")
      .check([](const std::string& text) -> std::optional<std::string> {
        if (Uuid::parse(text)) return std::nullopt;
        return "give the UUID that `canopy status` shows";
      });
  table.add("cluster", settings.cluster, "cluster name, the same on all peers").check(check_name);
  table
      .add("data", settings.data,
           "directory that stores the peer's identity, known peers, created groups and queues")
      .value_name("DIR")
      .check(check_directory);
  table
      .add("control", settings.control,
           "socket for the canopy command; " + default_control_path() + " if not given")
      .value_name("SOCKET")
      .check(check_socket_path);
  table
      .add("control-group", settings.control_group,
           "user group whose members get full access through the control socket")
      .value_name("GROUP");
  table.check([&settings] { return check_control_group(settings); });
  table.add("config", settings.config, "configuration file in TOML")
      .value_name("FILE")
      .not_in_file();
  table
      .add("check-config", settings.check_config,
           "validate the options, print the effective configuration, and exit")
      .flag_only();
  table
      .add("check-store", settings.check_store,
           "verify this data directory and exit with 0 if it is intact, 1 if it is damaged, 2 if "
           "it cannot be checked")
      .value_name("DIR")
      .check(check_directory)
      .flag_only();
  table.add("json", settings.json, "with --check-store: print one JSON object").flag_only();
  table
      .add("profile", settings.profile,
           "lan: timeouts follow the measured round trips; wan: long, fixed timeouts")
      .choice("lan", Profile::lan)
      .choice("wan", Profile::wan);
  table.profiles("profile");
  table.add("zone", settings.zone,
            "site label; routing prefers peers in the same zone, then those with lower latency");
  table.add("transient", settings.transient,
            "this peer is meant to come and go; if it fails, others report no split and forget it");
  table.add("auto-reload", settings.auto_reload,
            "reload tokens, credentials and certificates when their files change");
  table.add("log-level", settings.log_level, "minimum level of log messages on standard error")
      .choice("trace", LogLevel::trace)
      .choice("debug", LogLevel::debug)
      .choice("info", LogLevel::info)
      .choice("warning", LogLevel::warning)
      .choice("error", LogLevel::error);
}

std::optional<std::string> check_grant(const std::string& option,
                                       const std::vector<std::string>& entries) {
  Grant grant;
  for (const std::string& entry : entries) {
    if (const std::string problem = add_to(grant, entry); !problem.empty())
      return fmt::format("{}: {}", option, problem);
  }
  return std::nullopt;
}

void declare_access(OptionTable& table, DaemonSettings& settings) {
  table
      .add("group-creators", settings.group_creators,
           "who may create groups rooted at this peer: peer:NAME, id:HEX, key:HEX, token:FILE or "
           "anyone (the default). If creation is restricted, joining an unknown group does not "
           "create it")
      .value_name("WHO");
  table.check([&settings] { return check_grant("group-creators", settings.group_creators); });
  table
      .add("group-operators", settings.group_operators,
           "who may manage every group, whatever its access list says: peer:NAME, id:HEX, key:HEX, "
           "token:FILE, or anyone for all daemons. A daemon stands for its control socket and its "
           "admin tokens. Give every peer the same value (default: nobody)")
      .value_name("WHO");
  table.check([&settings] { return check_grant("group-operators", settings.group_operators); });
}

void declare_cluster(OptionTable& table, DaemonSettings& settings) {
  table
      .add("digit-bits", settings.digit_bits,
           "bits per routing digit (Pastry's b), the same on all peers")
      .check([](unsigned b) -> std::optional<std::string> {
        if (b >= 1 && b <= 8 && Id::bits % b == 0) return std::nullopt;
        return "give 1, 2, 4, 5 or 8";
      });
  table.add("leaf-set", settings.leaf_set_size, "leaf set size (Pastry's L), the same on all peers")
      .range(2, 128)
      .check([](unsigned size) -> std::optional<std::string> {
        if (size % 2 == 0) return std::nullopt;
        return "give an even number";
      });
}

void declare_tuning(OptionTable& table, DaemonSettings& settings) {
  const pastry::Config wan_pastry = pastry::Config::wan();
  const scribe::Config wan_scribe = scribe::Config::wan();
  auto& pastry = settings.overlay.pastry;
  auto& scribe = settings.overlay.scribe;
  table.heading("pastry", "Ring");
  table
      .add("pastry.heartbeat", pastry.heartbeat_interval,
           "interval between heartbeats to ring neighbours")
      .range(10ms, 1h)
      .in_profile("wan", wan_pastry.heartbeat_interval);
  table
      .add("pastry.lease", pastry.lease,
           "how long to wait before taking over the keys of an unresponsive peer")
      .range(10ms, 1h)
      .in_profile("wan", wan_pastry.lease);
  table
      .add("pastry.probe-timeout", pastry.probe_timeout,
           "how long to wait for the reply to a probe; distant peers get longer")
      .range(10ms, 1h)
      .in_profile("wan", wan_pastry.probe_timeout);
  table
      .add("pastry.probe-retries", pastry.probe_retries,
           "probe retries before a peer is declared dead")
      .range(0, 10)
      .in_profile("wan", wan_pastry.probe_retries);
  table
      .add("pastry.probes-per-second", pastry.probes_per_second,
           "probe rate limit, with bursts after idle periods; leaf set probes have priority")
      .range(1, 100'000);
  table.check([&pastry] {
    return lease_problem(pastry, {"pastry.lease", "pastry.heartbeat", "pastry.probe-timeout"});
  });
  table.heading("scribe", "Trees");
  table.add("scribe.heartbeat", scribe.heartbeat_interval, "interval between a parent's heartbeats")
      .range(10ms, 1h)
      .in_profile("wan", wan_scribe.heartbeat_interval);
  table
      .add("scribe.heartbeats-missed", scribe.heartbeats_missed,
           "missed heartbeats before a child looks for another parent")
      .range(1, 100)
      .in_profile("wan", wan_scribe.heartbeats_missed);
  table
      .add("scribe.child-refresh", scribe.child_refresh_interval,
           "interval between a child's heartbeats")
      .range(100ms, 24h)
      .in_profile("wan", wan_scribe.child_refresh_interval);
  table
      .add("scribe.child-expiry", scribe.child_expiry,
           "how long a parent keeps an unresponsive child")
      .range(200ms, 48h)
      .in_profile("wan", wan_scribe.child_expiry);
  table
      .add("scribe.request-timeout", scribe.request_timeout,
           "timeout of a create, publish or anycast; longer in a ring with distant peers")
      .range(10ms, 1h)
      .in_profile("wan", wan_scribe.request_timeout);
  table
      .add("scribe.root-replicas", scribe.root_replicas,
           "number of peers that store a group's state, including its root")
      .range(1, 32)
      .in_profile("wan", wan_scribe.root_replicas);
  table
      .add("scribe.children", scribe.children_entries_max,
           "children per peer across all groups, above which some move below their siblings; 0 for "
           "no limit")
      .range(0, 1'000'000);
  table.add(
      "scribe.path-collapse", scribe.path_collapse,
      "remove forwarders with a single child from trees; on by default, turn off with =false");
  table.check([&scribe]() -> std::optional<std::string> {
    if (scribe.child_expiry > scribe.child_refresh_interval) return std::nullopt;
    return "scribe.child-expiry must be longer than scribe.child-refresh: raise the one or lower "
           "the other";
  });
}

void declare_limits(OptionTable& table, DaemonSettings& settings) {
  table.heading("limit", "Limits");
  table.add("limit.payload", settings.payload_max, "largest payload of a message")
      .bytes()
      .range(1, std::size_t{1} << 20);
  table.add("limit.mailbox", settings.mailbox_max, "memory for publishes waiting to be sent")
      .bytes()
      .range(std::size_t{1} << 20, std::size_t{1} << 32);
  table
      .add("limit.clients", settings.clients_max,
           "maximum number of commands and applications on the control socket")
      .range(1, 10'000);
  auto& scribe = settings.overlay.scribe;
  table
      .add("limit.groups", settings.groups_joined_max,
           "maximum number of groups and patterns that this peer's clients can join")
      .range(1, 10'000'000);
  table
      .add("limit.child-entries", scribe.child_entries_max,
           "maximum number of groups forwarded to any one peer; 0 for no limit")
      .range(0, 100'000'000);
  table
      .add("limit.publish-messages", scribe.publish_messages_max,
           "messages and requests per second that one peer may publish to groups rooted here; 0 "
           "for no limit")
      .range(0, 100'000'000);
  table
      .add("limit.publish-bytes", scribe.publish_bytes_max,
           "bytes per second that one peer may publish to groups rooted here; 0 for no limit")
      .bytes()
      .range(0, std::uint64_t{1} << 40);
  table
      .add("limit.history", settings.history_max,
           "memory for the last 45 s of one ordered group; 0 follows --limit-kept-messages")
      .bytes()
      .range(0, std::size_t{1} << 40);
  table
      .add("limit.histories", settings.histories_max,
           "memory for the histories of all ordered groups; 0 follows --limit-kept-messages")
      .bytes()
      .range(0, std::size_t{1} << 40);
  table.check([&settings]() -> std::optional<std::string> {
    if (settings.histories_max == 0 || settings.histories_max >= settings.history_max)
      return std::nullopt;
    return "limit.histories must not be less than limit.history: raise the one or lower the other";
  });
  table
      .add("limit.kept-messages", settings.kept_messages_max,
           "memory for the messages that subscribers fetch after an outage; 0 keeps none; by "
           "default a sixteenth of the memory that the daemon may use")
      .bytes()
      .range(0, std::size_t{1} << 40);
  table
      .add("limit.last-messages", scribe.last_bytes_max,
           "memory for the last messages of all groups (join --last); 0 keeps none")
      .bytes()
      .range(0, std::size_t{1} << 40);
  table
      .add("limit.departure", settings.departure_time_max,
           "time allowed for the handover at shutdown")
      .range(100ms, 10min);
}

void declare_peer_tls(OptionTable& table, DaemonSettings& settings) {
  TlsOptions& tls = settings.tls;
  const auto add_file = [&table](const char* name, std::string& path, const char* help) {
    table.add(name, path, help)
        .value_name("FILE")
        .check([](const std::string& given) -> std::optional<std::string> {
          if (!given.empty()) return std::nullopt;
          return "give a file, or omit the option";
        });
  };
  add_file(
      "secret-file", settings.secret_file,
      "the cluster's secret, from `canopy secret`; only peers that have it can join, and their "
      "links use TLS; changes apply within seconds");
  table.add("allow-any-peer", settings.allow_any_peer,
            "admit peers without a secret or certificate, from any address and without encryption");
  add_file("tls-ca", tls.ca_file, "certificates of your own CA in PEM, instead of --secret-file");
  add_file("tls-certificate", tls.certificate_file,
           "certificate chain in PEM for this peer's name; SIGHUP reloads all TLS files");
  add_file("tls-key", tls.key_file, "the peer certificate's key in PEM");
  add_file("tls-crl", tls.crl_file, "certificate revocation lists in PEM");
  table.check([&settings] { return tls_options_problem(settings.tls, settings.secret_file); });
}

void declare_flow(OptionTable& table, FlowOptions& flow) {
  table
      .add("flow", flow.policy,
           "default policy when a subscriber's queue is full: auto slows publishers down to a "
           "minimum rate, wait slows them to any rate, drop discards messages")
      .choice("auto", FlowPolicy::automatic)
      .choice("wait", FlowPolicy::wait)
      .choice("drop", FlowPolicy::drop);
  table
      .add("flow-min-bytes", flow.min_bytes,
           "a subscriber or link that takes less than this per --flow-period is lagging, and no "
           "longer slows publishers")
      .bytes()
      .range(1, std::size_t{1} << 40);
  table
      .add(
          "flow-budget", flow.budget_bytes,
          "bytes that all busy groups may have in flight together; raise it on all peers for links "
          "that are both fast and long")
      .bytes()
      .range(std::size_t{1} << 20, std::size_t{1} << 30);
  table.add("flow-period", flow.period, "the period for --flow-min-bytes").range(100ms, 24h);
  table
      .add("flow-wait-timeout", flow.wait_timeout,
           "a subscriber with --flow wait is lagging after taking nothing for this long")
      .range(100ms, 24h);
  table
      .add("flow-recovery", flow.recovery_time,
           "how long a lagging subscriber or link must keep up before publishers wait for it again")
      .range(100ms, 24h);
}

void declare_relay(OptionTable& table, RelayPolicy& relay) {
  table
      .add("relay", relay,
           "whether this peer passes on the messages of busy groups: auto does unless its uplink "
           "is weak, never only receives, always also shares the sending within one machine")
      .choice("auto", RelayPolicy::automatic)
      .choice("never", RelayPolicy::receive_only)
      .choice("always", RelayPolicy::always);
}

}  // namespace

void declare_options(OptionTable& table, DaemonSettings& settings) {
  declare_place(table, settings);
  declare_peer_tls(table, settings);
  declare_flow(table, settings.overlay.scribe.flow);
  declare_relay(table, settings.overlay.scribe.relay);
  table.add("sole-publisher-routes", settings.overlay.scribe.sends_directly,
            "send straight to the members of small best-effort groups from up to 32 peers; "
            "on by default, turn off with =false");
  declare_access(table, settings);
  declare_cluster(table, settings);
  declare_tuning(table, settings);
  declare_limits(table, settings);
  table.refuse_empty_variables({"data", "credentials", "gateway-certificate", "gateway-key",
                                "group-creators", "http-token-file", "http-certificate", "http-key",
                                "tls-ca", "tls-certificate", "tls-key", "tls-crl", "secret-file"});
}

std::string node_name(const DaemonSettings& settings) {
  if (!settings.name.empty()) return settings.name;
  char host[256] = {};
  return ::gethostname(host, sizeof host - 1) == 0 ? host : "localhost";
}

std::string control_path(const DaemonSettings& settings) {
  return settings.control.empty() ? default_control_path() : settings.control;
}

NodeOptions to_node_options(const DaemonSettings& settings) {
  NodeOptions options;
  options.name = node_name(settings);
  options.listen = format_endpoint(settings.listen);
  for (const Endpoint& address : settings.advertise)
    options.advertise.push_back(format_endpoint(address));
  for (const Endpoint& address : settings.join) options.join.push_back(format_endpoint(address));
  options.found = settings.found;
  options.leave_cluster = settings.leave_cluster;
  options.tls = settings.tls;
  options.secret_file = settings.secret_file;
  options.allow_any_peer = settings.allow_any_peer;
  options.cluster = settings.cluster;
  options.data_directory = settings.data;
  options.profile = settings.profile;
  options.zone = settings.zone;
  options.transient = settings.transient;
  // Otherwise a rolling restart could never take a setting back to its default.
  options.settings_from_seed = false;
  options.digit_bits = settings.digit_bits;
  options.leaf_set_size = settings.leaf_set_size;
  const scribe::OverlayConfig& overlay = settings.overlay;
  options.tuning.leaf_heartbeat = overlay.pastry.heartbeat_interval;
  options.tuning.lease = overlay.pastry.lease;
  options.tuning.probe_timeout = overlay.pastry.probe_timeout;
  options.tuning.probe_retries = overlay.pastry.probe_retries;
  options.tuning.probes_per_second = overlay.pastry.probes_per_second;
  options.tuning.parent_heartbeat = overlay.scribe.heartbeat_interval;
  options.tuning.parent_heartbeats_missed = overlay.scribe.heartbeats_missed;
  options.tuning.child_refresh = overlay.scribe.child_refresh_interval;
  options.tuning.child_expiry = overlay.scribe.child_expiry;
  options.tuning.request_timeout = overlay.scribe.request_timeout;
  options.tuning.root_replicas = overlay.scribe.root_replicas;
  options.tuning.children_max = overlay.scribe.children_entries_max;
  options.tuning.path_collapse = overlay.scribe.path_collapse;
  for (const std::string& creator : settings.group_creators)
    add_creator(options.group_creators, creator);
  for (const std::string& entry : settings.group_operators) add_to(options.group_operators, entry);
  options.groups_joined_max = settings.groups_joined_max;
  options.child_entries_max = overlay.scribe.child_entries_max;
  options.publish_messages_per_second = overlay.scribe.publish_messages_max;
  options.publish_bytes_per_second = overlay.scribe.publish_bytes_max;
  options.history_bytes_max = settings.history_max;
  options.history_node_bytes_max = settings.histories_max;
  options.last_bytes_max = overlay.scribe.last_bytes_max;
  options.retention_bytes_max = settings.kept_messages_max;
  options.flow = overlay.scribe.flow;
  options.relay = overlay.scribe.relay;
  options.sole_publisher_routes = overlay.scribe.sends_directly;
  options.payload_bytes_max = settings.payload_max;
  options.mailbox_bytes_max = settings.mailbox_max;
  options.departure_time_max =
      std::chrono::duration_cast<std::chrono::milliseconds>(settings.departure_time_max);
  return options;
}

}  // namespace canopy::node
