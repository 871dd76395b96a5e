#include "node/seed_settings.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/options/option_value.hpp"
#include "node/overlay_config.hpp"

namespace canopy::node {
namespace {

constexpr std::size_t offered_entries_max = 64;

void offer_entries(SharedSettings& settings, const char* flag, const Grant& grant) {
  if (grant.everybody || grant.peers.size() + grant.tokens.size() > offered_entries_max) return;
  std::size_t index = 0;
  for (const Key& peer : grant.peers)
    settings[fmt::format("{}.{}", flag, index++)] = "id:" + peer.to_hex();
  for (const TokenId& token : grant.tokens)
    settings[fmt::format("{}.{}", flag, index++)] = canopy::to_text(Grant{false, {}, {token}});
}

std::string offered_value(const SharedSettings& offered, const std::string& flag) {
  const auto found = offered.find(flag);
  return found == offered.end() ? "" : found->second;
}

// Entries that are missing or invalid grant nothing.
void adopt_grant(Grant& grant, const SharedSettings& offered, const char* flag) {
  if (!offered.contains(flag)) return;
  grant = {.everybody = offered.at(flag) == "anyone"};
  for (std::size_t index = 0; index < offered_entries_max; ++index) {
    const std::string entry = offered_value(offered, fmt::format("{}.{}", flag, index));
    // Other forms would make this node read its files or its environment.
    if ((entry.starts_with("id:") || entry.starts_with("key:")) &&
        entry.find(',') == std::string::npos)
      add_to(grant, entry);
  }
}

// The times depend on each other, so they are taken only if they suit those that were given.
void adopt_times(NodeOptions& options, const SharedSettings& offered) {
  NodeOptions changed = options;
  if (offered_value(offered, "profile") == "wan") changed.profile = Profile::wan;
  const auto take = [&](const char* flag, Tuning::Time& time) {
    const auto value = parse_duration(offered_value(offered, flag));
    if (!time && value && *value >= std::chrono::milliseconds(10) &&
        *value <= std::chrono::hours(48))
      time = std::chrono::duration_cast<std::chrono::microseconds>(*value);
  };
  take("pastry-heartbeat", changed.tuning.leaf_heartbeat);
  take("pastry-lease", changed.tuning.lease);
  take("pastry-probe-timeout", changed.tuning.probe_timeout);
  take("scribe-heartbeat", changed.tuning.parent_heartbeat);
  take("scribe-child-refresh", changed.tuning.child_refresh);
  take("scribe-child-expiry", changed.tuning.child_expiry);
  const scribe::Config trees = overlay_config(changed).scribe;
  if (!problem_with(changed).empty() || trees.child_expiry <= trees.child_refresh_interval) return;
  options.profile = changed.profile;
  options.tuning = changed.tuning;
}

}  // namespace

SharedSettings offered_settings(const NodeOptions& options) {
  SharedSettings settings = shared_settings(options);
  // A short lease is valid only together with a short timeout.
  settings["pastry-probe-timeout"] = format_duration(overlay_config(options).pastry.probe_timeout);
  offer_entries(settings, "group-creators", options.group_creators);
  offer_entries(settings, "group-operators", options.group_operators);
  return settings;
}

void adopt_settings(NodeOptions& options, const SharedSettings& offered) {
  const NodeOptions defaults;
  SharedSettings open = offered;
  for (const std::string& flag : options.own_settings) open.erase(flag);
  const auto number = [&](const char* flag, std::uint64_t min, std::uint64_t max) {
    const auto value = parse_byte_size(offered_value(open, flag));
    return value && *value >= min && *value <= max ? value : std::nullopt;
  };
  if (options.group_creators == defaults.group_creators)
    adopt_grant(options.group_creators, open, "group-creators");
  if (options.group_operators == defaults.group_operators)
    adopt_grant(options.group_operators, open, "group-operators");
  if (std::size_t& bytes = options.payload_bytes_max; bytes == defaults.payload_bytes_max)
    bytes = number("limit-payload", 1, bytes).value_or(bytes);
  if (std::size_t& bytes = options.flow.budget_bytes; bytes == defaults.flow.budget_bytes)
    bytes = number("flow-budget", 1U << 20, 1U << 30).value_or(bytes);
  if (const auto count = number("scribe-root-replicas", 1, 32);
      count && !options.tuning.root_replicas)
    options.tuning.root_replicas = static_cast<unsigned>(*count);
  const bool is_wan = options.profile == Profile::wan;
  const bool has_own_profile = is_wan || !open.contains("profile");
  if (!has_own_profile || is_wan == (offered_value(offered, "profile") == "wan"))
    adopt_times(options, open);
}

}  // namespace canopy::node
