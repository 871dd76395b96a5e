#include "node/overlay_config.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/options/option_value.hpp"
#include "base/text.hpp"
#include "base/uuid.hpp"
#include "io/resources.hpp"
#include "node/convert/access_text.hpp"
#include "node/peer_tls.hpp"

namespace canopy::node {
namespace {

// Published messages, ordered histories and routes can each take this share of the memory.
constexpr std::size_t retention_share = 16;

template <class Target, class Value>
void set(Target& target, const std::optional<Value>& value) {
  if (value) target = *value;
}

std::string grant_setting(const Grant& grant) {
  if (grant.everybody) return "anyone";
  std::vector<std::string> entries;
  entries.reserve(grant.peers.size() + grant.tokens.size());
  for (const Key& peer : grant.peers) entries.push_back(peer.to_hex());
  for (const TokenId& token : grant.tokens) entries.emplace_back(token.begin(), token.end());
  return entries.empty() ? "nobody" : list_digest(std::move(entries));
}

pastry::Config pastry_config(const NodeOptions& options) {
  pastry::Config config =
      options.profile == Profile::wan ? pastry::Config::wan() : pastry::Config::lan();
  config.b = options.digit_bits;
  config.leaf_set_size = options.leaf_set_size;
  config.walk_peers_max = options.walk_peers_max;
  const Tuning& tuning = options.tuning;
  set(config.heartbeat_interval, tuning.leaf_heartbeat);
  set(config.lease, tuning.lease);
  set(config.probe_timeout, tuning.probe_timeout);
  set(config.probe_retries, tuning.probe_retries);
  set(config.probes_per_second, tuning.probes_per_second);
  set(config.entry_probe_min, tuning.entry_probe_min);
  set(config.entry_probe_max, tuning.entry_probe_max);
  return config;
}

}  // namespace

scribe::OverlayConfig overlay_config(const NodeOptions& options) {
  const bool wan = options.profile == Profile::wan;
  scribe::OverlayConfig config{pastry_config(options),
                               wan ? scribe::Config::wan() : scribe::Config::lan()};
  const Tuning& tuning = options.tuning;
  set(config.scribe.heartbeat_interval, tuning.parent_heartbeat);
  set(config.scribe.heartbeats_missed, tuning.parent_heartbeats_missed);
  set(config.scribe.child_refresh_interval, tuning.child_refresh);
  set(config.scribe.child_expiry, tuning.child_expiry);
  set(config.scribe.request_timeout, tuning.request_timeout);
  set(config.scribe.root_replicas, tuning.root_replicas);
  set(config.scribe.children_entries_max, tuning.children_max);
  set(config.scribe.path_collapse, tuning.path_collapse);
  if (!options.group_creators.everybody) {
    config.scribe.creators = std::make_shared<const wire::Grant>(to_wire(options.group_creators));
  }
  if (options.group_operators != Grant{.everybody = false})
    config.scribe.operators = std::make_shared<const wire::Grant>(to_wire(options.group_operators));
  config.scribe.keeps_states = !options.data_directory.empty();
  // A pattern takes up to two groups.
  config.scribe.groups_max = static_cast<std::uint32_t>(
      2 * std::clamp<std::size_t>(options.groups_joined_max, NodeOptions().groups_joined_max,
                                  UINT32_MAX / 2));
  config.scribe.child_entries_max = options.child_entries_max;
  config.scribe.publish_messages_max = options.publish_messages_per_second;
  config.scribe.publish_bytes_max = options.publish_bytes_per_second;
  config.scribe.retention_bytes_max =
      options.retention_bytes_max.value_or(net::usable_memory() / retention_share);
  // A history must hold at least what is in flight.
  const std::size_t history =
      std::max(config.scribe.retention_bytes_max, scribe::Config().history_bytes_max);
  config.scribe.history_bytes_max =
      options.history_bytes_max != 0 ? options.history_bytes_max : history;
  config.scribe.history_node_bytes_max = options.history_node_bytes_max != 0
                                             ? options.history_node_bytes_max
                                             : std::max(history, options.history_bytes_max);
  config.scribe.last_bytes_max = options.last_bytes_max;
  // The rest of the time is for the goodbye.
  config.scribe.departure_time_max = options.departure_time_max - options.departure_time_max / 10;
  config.scribe.flow = options.flow;
  config.scribe.set_budget(options.flow.budget_bytes);
  config.scribe.relay = options.relay;
  config.scribe.sends_directly = options.sole_publisher_routes;
  return config;
}

SharedSettings shared_settings(const NodeOptions& options) {
  const scribe::OverlayConfig config = overlay_config(options);
  return {{"group-operators", grant_setting(options.group_operators)},
          {"group-creators", grant_setting(options.group_creators)},
          {"limit-payload", format_byte_size(options.payload_bytes_max)},
          {"flow-budget", format_byte_size(options.flow.budget_bytes)},
          {"profile", options.profile == Profile::wan ? "wan" : "lan"},
          {"pastry-heartbeat", format_duration(config.pastry.heartbeat_interval)},
          {"pastry-lease", format_duration(config.pastry.lease)},
          {"scribe-heartbeat", format_duration(config.scribe.heartbeat_interval)},
          {"scribe-child-refresh", format_duration(config.scribe.child_refresh_interval)},
          {"scribe-child-expiry", format_duration(config.scribe.child_expiry)},
          {"scribe-root-replicas", std::to_string(config.scribe.root_replicas)}};
}

std::optional<std::string> lease_problem(const pastry::Config& ring, const LeaseNames& names) {
  if (ring.lease >= ring.heartbeat_interval + ring.probe_timeout) return std::nullopt;
  return fmt::format(
      "{} must be at least {} plus {}, or the lease would expire before it is renewed", names.lease,
      names.heartbeat, names.probe_timeout);
}

std::optional<std::string> tls_options_problem(const TlsOptions& tls,
                                               const std::string& secret_file) {
  const int given = !tls.ca_file.empty() + !tls.certificate_file.empty() + !tls.key_file.empty();
  if (given == 0 && tls.crl_file.empty()) return std::nullopt;
  if (!secret_file.empty()) return "give either --secret-file or the --tls options, but not both";
  if (given == 3) return std::nullopt;
  return "peer TLS needs all of --tls-ca, --tls-certificate and --tls-key";
}

std::string certified_name(const NodeOptions& options) {
  if (options.tls.certificate_file.empty() || tls_options_problem(options.tls, options.secret_file))
    return {};
  return load_credentials(options)->name();
}

std::string problem_with(const NodeOptions& options) {
  if (const auto problem = tls_options_problem(options.tls, options.secret_file)) return *problem;
  if (!options.leave_cluster.empty() && !Uuid::parse(options.leave_cluster))
    return fmt::format("cannot leave the cluster '{}': give its UUID", options.leave_cluster);
  if (!is_valid_name(options.name))
    return fmt::format("the node's name '{}' cannot be used: give 1 to 255 bytes of printable text",
                       options.name);
  if (!is_valid_name(options.cluster))
    return "the cluster's name cannot be used: give 1 to 255 bytes of printable text";
  if (options.zone.size() > max_name_size || !is_printable(options.zone))
    return "the zone cannot be used: give at most 255 bytes of printable text";
  if (options.digit_bits < 1 || options.digit_bits > 8 || Id::bits % options.digit_bits != 0)
    return fmt::format("digits of {} bits cannot be used: give 1, 2, 4, 5 or 8",
                       options.digit_bits);
  if (options.leaf_set_size < 2 || options.leaf_set_size > 128 || options.leaf_set_size % 2 != 0)
    return fmt::format("a leaf set of {} peers cannot be used: give an even number from 2 to 128",
                       options.leaf_set_size);
  if (!parse_endpoint(options.listen))
    return fmt::format("cannot listen on '{}': give HOST:PORT", options.listen);
  for (const std::string& address : options.advertise)
    if (auto endpoint = parse_endpoint(address); !endpoint || endpoint->port == 0)
      return fmt::format("cannot advertise '{}': give HOST:PORT", address);
  for (const std::string& address : options.join)
    if (auto endpoint = parse_endpoint(address); !endpoint || endpoint->port == 0)
      return fmt::format("cannot join through '{}': give HOST:PORT", address);
  for (const Duration time :
       {options.flow.period, options.flow.wait_timeout, options.flow.recovery_time}) {
    if (time < std::chrono::milliseconds(100) || time > std::chrono::hours(24))
      return "flow.period, flow.wait_timeout and flow.recovery_time must be between 100 ms and 24 "
             "h";
  }
  if (options.flow.min_bytes == 0) return "flow.min_bytes must be at least 1";
  if (options.flow.budget_bytes < 1U << 20 || options.flow.budget_bytes > 1U << 30)
    return "flow.budget_bytes must be between 1 MiB and 1 GiB";
  const pastry::Config ring = pastry_config(options);
  if (ring.probes_per_second == 0) return "tuning.probes_per_second must be at least 1";
  if (ring.entry_probe_min > ring.entry_probe_max)
    return "tuning.entry_probe_min must be at most tuning.entry_probe_max";
  constexpr LeaseNames names{"tuning.lease", "tuning.leaf_heartbeat", "tuning.probe_timeout"};
  return lease_problem(ring, names).value_or("");
}

}  // namespace canopy::node
