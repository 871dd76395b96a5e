#include "gateway/gateway_options.hpp"

#include <algorithm>

#include <fmt/format.h>

#include <canopy/options.hpp>

#include "base/options/option_value.hpp"
#include "gateway/bridges/bridge_tokens.hpp"
#include "gateway/gateway_settings.hpp"
#include "io/resources.hpp"
#include "node/bootstrap/advertise.hpp"

namespace canopy::node {

queue::Limits to_limits(const GatewayOptions& options) {
  queue::Limits limits{options.limits};
  limits.relaxed_policies = options.allow_anonymous;
  limits.accepts_encryption = options.allow_anonymous || options.storage.encrypted;
  limits.accepts_inert_settings = options.allow_anonymous;
  limits.waiters_max = options.receives_waiting_max;
  return limits;
}

gateway::HttpOptions to_http_options(const GatewayOptions& options) {
  gateway::HttpOptions http;
  http.listen = parse_endpoint(options.listen).value();
  // The storage loop and its writer need cores, too.
  const unsigned usual = std::clamp(static_cast<unsigned>(net::usable_cores()) / 2, 1U, 4U);
  http.threads = options.threads == 0 ? usual : options.threads;
  http.limits.body_bytes_max = options.request_bytes_max;
  http.connections_max = options.connections_max;
  http.arriving_bytes_max = options.arriving_bytes_max;
  http.certificate_file = options.certificate_file;
  http.key_file = options.key_file;
  return http;
}

gateway::FrontOptions to_front_options(const GatewayOptions& options) {
  gateway::FrontOptions front;
  front.access.allow_anonymous = options.allow_anonymous;
  front.access.default_account = options.default_account;
  front.access.default_region = options.default_region;
  front.batch_entries_max = options.limits.batch_entries_max;
  front.proxy.public_url = gateway::parse_base_url(options.public_url);
  for (const std::string& range : options.trusted_proxies)
    front.proxy.trusted_proxies.push_back(queue::IpRange::parse(range).value());
  front.cors = gateway::CorsPolicy(options.cors_origins);
  front.checks_host =
      options.allow_anonymous && is_loopback(parse_endpoint(options.listen).value());
  return front;
}

gateway::Credentials read_credentials(const GatewayOptions& options) {
  if (options.credentials_file.empty())
    return gateway::Credentials::from_environment(options.default_account);
  return gateway::Credentials::load(options.credentials_file, options.default_account);
}

std::string problem_with(const GatewayOptions& options) {
  GatewaySettings settings;
  OptionTable table("canopyd");
  declare_gateway(table, settings);
  table.heading("limit", "Limits");
  declare_queue_limits(table, settings);
  settings.listen = parse_endpoint(options.listen);
  settings.values = options;
  if (!settings.listen)
    return fmt::format("the gateway cannot listen on '{}': give HOST:PORT, such as 127.0.0.1:9324",
                       options.listen);
  return fmt::format("{}", fmt::join(table.problems(), "; "));
}

SharedSettings shared_settings(const GatewayOptions& options) {
  GatewaySettings settings;
  OptionTable table("canopyd");
  declare_gateway(table, settings);
  table.heading("limit", "Limits");
  declare_queue_limits(table, settings);
  settings.values = options;
  SharedSettings shared;
  for (const auto& option : table.options()) {
    const std::string flag = option->flag();
    const bool is_shared = flag == "account" || flag == "region" || flag == "create-on-first-use" ||
                           flag == "storage-encrypted" || flag.starts_with("sqs-") ||
                           flag.starts_with("sns-");
    const bool depends_on_host = option->is_path() || flag == "sns-http-requests";
    const std::vector<std::string> values = option->current();
    if (!is_shared || depends_on_host || values.empty()) continue;
    if (option->repeatable())
      shared[flag] = list_digest(values);
    else if (values.front() != option->default_text())
      shared[flag] = values.front();
  }
  return shared;
}

std::string problem_with_files(const GatewayOptions& options, const std::string& cluster) {
  try {
    read_credentials(options);
    read_bridge_tokens(options.bridge_token_files, cluster);
    gateway::check_tls(to_http_options(options));
    return {};
  } catch (const std::exception& error) {
    return error.what();
  }
}

}  // namespace canopy::node
