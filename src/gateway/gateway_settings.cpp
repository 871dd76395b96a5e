#include "gateway/gateway_settings.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/assert.hpp"
#include "base/options/option_value.hpp"
#include "gateway/aws/queue_url.hpp"
#include "gateway/bridges/bridge_tokens.hpp"
#include "gateway/declared_queues.hpp"
#include "gateway/declared_topics.hpp"
#include "gateway/gateway_options.hpp"
#include "gateway/storage_settings.hpp"
#include "gateway/topic_settings.hpp"
#include "io/json_attribute.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/queue/validation/attributes.hpp"
#include "storage/queue/validation/message_checks.hpp"

namespace canopy::node {
namespace {

using namespace std::chrono_literals;

std::optional<std::string> check_account(const std::string& text) {
  if (queue::is_account_id(text)) return std::nullopt;
  return "give twelve digits";
}

std::optional<std::string> check_region(const std::string& text) {
  const auto fits = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
  };
  if (!text.empty() && text.size() <= 64 && std::all_of(text.begin(), text.end(), fits))
    return std::nullopt;
  return "give lower-case letters, digits and dashes, such as us-east-1";
}

std::optional<std::string> check_file(const std::string& path) {
  if (!path.empty()) return std::nullopt;
  return "give a file, or leave the option out";
}

std::optional<std::string> check_bridge_token_file(const std::string& text) {
  if (parse_bridge_token_file(text)) return std::nullopt;
  return "give a file for all groups, or GROUP=FILE, with NAME or NAME@CREATOR for the group";
}

std::optional<std::string> check_public_url(const std::string& text) {
  if (gateway::parse_base_url(text)) return std::nullopt;
  return "give http[s]://HOST[:PORT][/PREFIX], where no part of PREFIX is queue, health, _aws, "
         "_localstack or an account id";
}

std::optional<std::string> check_trusted_proxy(const std::string& text) {
  if (queue::IpRange::parse(text)) return std::nullopt;
  return "give an IP address or a range, such as 127.0.0.1 or 10.0.0.0/8";
}

std::optional<std::string> check_cors_origin(const std::string& text) {
  if (gateway::CorsPolicy::is_valid_origin(text)) return std::nullopt;
  return "give an origin without a path, such as http://localhost:3000, or *";
}

void declare_proxy_and_cors(OptionTable& table, GatewayOptions& values) {
  table
      .add("public-url", values.public_url,
           "public base URL of the gateway, used in queue URLs; by default each request's headers "
           "decide")
      .value_name("URL")
      .check(check_public_url);
  table
      .add("trusted-proxy", values.trusted_proxies,
           "address or range of a reverse proxy whose X-Forwarded-For and X-Forwarded-Proto count "
           "in policy conditions")
      .value_name("CIDR")
      .check(check_trusted_proxy);
  table
      .add("cors-origin", values.cors_origins,
           "allowed origin of web pages that call the gateway (CORS), or * for any")
      .value_name("ORIGIN")
      .check(check_cors_origin);
}

std::optional<std::string> check_queue(const std::string& text) {
  if (parse_queue(text)) return std::nullopt;
  return "give a name followed by ATTRIBUTE=VALUE pairs, as in 'jobs VisibilityTimeout=60'";
}

// In a file that several peers share they may stand for those with a gateway.
std::optional<std::string> useless_flag(const OptionTable& table, const GatewaySettings& settings) {
  if (settings.listen) return std::nullopt;
  for (const std::string_view name :
       {"credentials", "allow-anonymous", "account", "region", "queue", "topic", "subscription",
        "create-on-first-use", "bridge-token-file", "gateway-certificate", "gateway-key",
        "gateway-threads", "public-url", "trusted-proxy", "cors-origin", "storage",
        "queue-scope"}) {
    const Option* option = table.find(name);
    CANOPY_ASSERT(option != nullptr);
    if (option->source() == OptionSource::flag)
      return fmt::format("--{} needs a gateway: add --gateway HOST:PORT", name);
  }
  return std::nullopt;
}

// What can be told without a look at the queues that there are.
std::optional<std::string> refused_queue(const GatewaySettings& settings) {
  if (!settings.listen) return std::nullopt;
  const GatewayOptions options = to_gateway_options(settings);
  const queue::Limits limits = to_limits(options);
  for (const GatewayQueue& queue : options.queues) {
    const bool fifo = queue.name.ends_with(".fifo");
    if (!queue::is_queue_name(queue.name, fifo, limits))
      return fmt::format(
          "the queue '{}' cannot be created: its name must have 1 to {} letters, digits, - and _",
          queue.name, limits.queue_name_max);
    queue::Attributes attributes = queue::normalised(queue.attributes);
    if (fifo) attributes.emplace("FifoQueue", "true");
    if (const auto error = queue::check_attributes(attributes, fifo, true, limits))
      return fmt::format("the queue '{}' cannot be created: {}{}", queue.name, error->message,
                         explain_attributes(queue.attributes));
  }
  return std::nullopt;
}

}  // namespace

void declare_gateway(OptionTable& table, GatewaySettings& settings) {
  table.add("gateway", settings.listen,
            "address to serve the Amazon SQS and SNS APIs on; port 0 picks a free port");
  table
      .add("credentials", settings.values.credentials_file,
           "access keys for verifying requests, in the format of ~/.aws/credentials; reloaded at "
           "SIGHUP")
      .value_name("FILE")
      .check(check_file);
  table
      .add("bridge-token-file", settings.bridge_token_files,
           "token that bridges use to join restricted groups: FILE for all groups, or GROUP=FILE; "
           "reloaded at SIGHUP; separate several with ; in the environment")
      .value_name("[GROUP=]FILE")
      .separated_by(";")
      .check(check_bridge_token_file);
  table.add("allow-anonymous", settings.values.allow_anonymous,
            "accept unsigned requests and unknown keys, unverified");
  table.add("account", settings.values.default_account, "default AWS account id")
      .check(check_account);
  table.add("region", settings.values.default_region, "default AWS region").check(check_region);
  table
      .add("queue", settings.queues,
           "queue to create at startup, as 'NAME ATTRIBUTE=VALUE ...'; separate several with ; in "
           "the environment")
      .value_name("QUEUE")
      .separated_by(";")
      .check(check_queue);
  declare_topic_options(table, settings);
  table.add("create-on-first-use", settings.values.create_on_first_use,
            "create a missing queue when a request uses it");
  table
      .add("gateway-certificate", settings.values.certificate_file,
           "certificate chain in PEM, for TLS at the gateway; reloaded at SIGHUP")
      .value_name("FILE")
      .check(check_file);
  table.add("gateway-key", settings.values.key_file, "the certificate's key in PEM")
      .value_name("FILE")
      .check(check_file);
  table
      .add("gateway-threads", settings.values.threads,
           "number of HTTP threads; 0 chooses up to four from the number of cores")
      .range(0, 64);
  declare_proxy_and_cors(table, settings.values);
  declare_storage(table, settings.values.storage);
  table.check([&settings]() -> std::optional<std::string> {
    const GatewayOptions& values = settings.values;
    if (values.certificate_file.empty() == values.key_file.empty()) return std::nullopt;
    return "gateway-certificate and gateway-key go together: give both or none";
  });
  table.check([&table, &settings] { return useless_flag(table, settings); });
}

void declare_queue_limits(OptionTable& table, GatewaySettings& settings) {
  QueueLimits& limits = settings.values.limits;
  table
      .add("limit.connections", settings.values.connections_max,
           "maximum number of gateway connections")
      .range(1, 1'000'000);
  table
      .add("limit.request", settings.values.request_bytes_max,
           "maximum size of an HTTP request body")
      .bytes()
      .range(std::size_t{64} << 10, std::size_t{256} << 20);
  table
      .add("limit.requests-arriving", settings.values.arriving_bytes_max,
           "memory for partly received requests on all connections")
      .bytes()
      .range(std::size_t{16} << 20, std::size_t{1} << 40);
  table
      .add("limit.requests-waiting", settings.values.waiting_bytes_max,
           "memory for requests waiting for the storage thread")
      .bytes()
      .range(std::size_t{1} << 20, std::size_t{1} << 32);
  table
      .add("limit.receives-waiting", settings.values.receives_waiting_max,
           "maximum number of waiting long polls; further ones return immediately")
      .range(0, 1'000'000);
  table
      .add("limit.storage-memory", settings.values.storage_memory_bytes,
           "memory for the queue store's write buffers and cache")
      .bytes()
      .range(std::uint64_t{8} << 20, std::uint64_t{1} << 40);
  table
      .add("limit.queues-in-memory", settings.values.queues_in_memory_bytes_max,
           "memory for queued messages without --data; further messages are refused")
      .bytes()
      .range(std::uint64_t{1} << 20, std::uint64_t{1} << 40);
  table.heading("sqs", "Queues (Amazon's limits by default)");
  table.add("sqs.message-size", limits.message_bytes_max, "largest message, with its attributes")
      .bytes()
      .range(1'024, std::size_t{8} << 20);
  table.add("sqs.batch-size", limits.batch_bytes_max, "largest batch of messages")
      .bytes()
      .range(1'024, std::size_t{8} << 20);
  table
      .add("sqs.batch-entries", limits.batch_entries_max,
           "maximum number of messages per batch or receive")
      .range(1, 1'000);
  table
      .add("sqs.visibility-timeout-max", limits.visibility_timeout_max,
           "longest visibility timeout")
      .range(1s, 24h * 365);
  table.add("sqs.delay-max", limits.delay_max, "longest delivery delay").range(0s, 24h * 365);
  table.add("sqs.retention-min", limits.retention_min, "shortest message retention period")
      .range(1s, 24h * 365);
  table.add("sqs.retention-max", limits.retention_max, "longest message retention period")
      .range(1s, 24h * 3650);
  table.add("sqs.wait-max", limits.wait_max, "longest wait of a long poll").range(0s, 1h);
  table
      .add("sqs.in-flight", limits.in_flight_max,
           "maximum number of in-flight messages per standard queue")
      .range(1, 10'000'000);
  table
      .add("sqs.in-flight-fifo", limits.in_flight_fifo_max,
           "maximum number of in-flight messages per FIFO queue")
      .range(1, 10'000'000);
  table.add("sqs.attributes", limits.attributes_max, "maximum number of attributes per message")
      .range(0, 1'000);
  table.add("sqs.tags", limits.tags_max, "maximum number of tags per queue").range(0, 1'000);
  table.add("sqs.policy-size", limits.policy_bytes_max, "largest access policy of a queue")
      .bytes()
      .range(1'024, std::size_t{1} << 20);
  table.add("sqs.deduplication", limits.deduplication, "how long deduplication ids are remembered")
      .range(1s, 24h);
  table.add("sqs.purge-interval", limits.purge_interval, "minimum time between purges of a queue")
      .range(0s, 1h);
  table
      .add("sqs.deleted-recently", limits.deleted_recently,
           "time before a deleted queue's name can be reused; Amazon uses 60s")
      .range(0s, 1h);
  table.check([&settings]() -> std::optional<std::string> {
    // One that never fits would be tried again and again.
    if (2 * settings.values.request_bytes_max <= settings.values.arriving_bytes_max)
      return std::nullopt;
    return "limit.requests-arriving must be at least twice limit.request: raise the one or lower "
           "the other";
  });
  table.check([&limits]() -> std::optional<std::string> {
    if (limits.retention_min <= limits.retention_max) return std::nullopt;
    return "sqs.retention-min must not be longer than sqs.retention-max";
  });
  table.check([&settings] { return refused_queue(settings); });
  declare_topic_limits(table, settings.values.sns);
}

GatewayOptions to_gateway_options(const GatewaySettings& settings) {
  GatewayOptions options = settings.values;
  options.listen = format_endpoint(settings.listen.value());
  for (const std::string& text : settings.queues)
    options.queues.push_back(parse_queue(text).value());
  for (const std::string& text : settings.topics)
    options.sns.topics.push_back(parse_topic(text).value());
  for (const std::string& text : settings.subscriptions)
    options.sns.subscriptions.push_back(parse_subscription(text).value());
  const auto read_files = [](auto& declarations) {
    for (auto& declared : declarations)
      for (auto& [name, value] : declared.attributes) value = read_attribute_value(name, value);
  };
  read_files(options.queues);
  read_files(options.sns.topics);
  read_files(options.sns.subscriptions);
  for (const std::string& text : settings.bridge_token_files)
    options.bridge_token_files.push_back(parse_bridge_token_file(text).value());
  return options;
}

}  // namespace canopy::node
