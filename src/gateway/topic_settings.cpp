#include "gateway/topic_settings.hpp"

#include "base/text/ip_range.hpp"
#include "gateway/declared_topics.hpp"

namespace canopy::node {

namespace {

using namespace std::chrono_literals;

std::optional<std::string> check_topic(const std::string& text) {
  if (parse_topic(text)) return std::nullopt;
  return "give a name followed by ATTRIBUTE=VALUE pairs, as in 'orders SignatureVersion=2'";
}

std::optional<std::string> check_subscription(const std::string& text) {
  if (parse_subscription(text)) return std::nullopt;
  return "give a topic, a protocol, an endpoint and ATTRIBUTE=VALUE pairs, as in 'orders sqs "
         "billing RawMessageDelivery=true'";
}

std::optional<std::string> check_subscriber_range(const std::string& text) {
  if (queue::IpRange::parse(text)) return std::nullopt;
  return "give an IP address or a range, such as 10.0.0.0/8 or fc00::/7";
}

void declare_http_delivery(OptionTable& table, TopicOptions& values) {
  TopicLimits& limits = values.limits;
  table
      .add("sns.http-deny", values.http_deny,
           "address range in which HTTP subscribers are not contacted, besides the link-local "
           "ranges")
      .value_name("CIDR")
      .check(check_subscriber_range);
  table.add("sns.http-allow", values.http_allow, "exception from the denied address ranges")
      .value_name("CIDR")
      .check(check_subscriber_range);
  table
      .add("sns.http-ca", values.http_ca_file,
           "PEM certificates that verify HTTPS subscribers, instead of the system's")
      .value_name("FILE");
  table
      .add("sns.http-requests", limits.http_requests_max,
           "maximum number of concurrent requests to subscribers")
      .range(1, 65'536);
  table.add("sns.http-timeout", limits.http_timeout, "time for a subscriber to respond")
      .range(1s, 1h);
  table
      .add("sns.http-retention", limits.http_retention,
           "age at which messages for an endpoint that keeps failing are given up")
      .range(1s, 24h * 365);
  table
      .add("sns.suspension", limits.suspension,
           "how long a failing endpoint is suspended; 0s turns suspension off")
      .range(0s, 24h);
  table
      .add("sns.suspension-failures", limits.suspension_failures,
           "messages that must fail in a row within a minute to suspend an endpoint")
      .range(1, 1'000'000);
}

}  // namespace

void declare_topic_options(OptionTable& table, GatewaySettings& settings) {
  table
      .add("topic", settings.topics,
           "topic to create at startup, as 'NAME ATTRIBUTE=VALUE ...'; separate several with ; in "
           "the environment")
      .value_name("TOPIC")
      .separated_by(";")
      .check(check_topic);
  table
      .add("subscription", settings.subscriptions,
           "subscription to create at startup, as 'TOPIC PROTOCOL ENDPOINT ATTRIBUTE=VALUE ...'; "
           "separate several with ; in the environment")
      .value_name("SUBSCRIPTION")
      .separated_by(";")
      .check(check_subscription);
}

void declare_topic_limits(OptionTable& table, TopicOptions& values) {
  constexpr std::size_t mebibyte = std::size_t{1} << 20;
  TopicLimits& limits = values.limits;
  const auto count = [&table](const char* name, std::size_t& value, std::size_t max,
                              const char* help) { table.add(name, value, help).range(1, max); };
  table.heading("sns", "Topics (Amazon's limits by default)");
  table
      .add("sns.message-size", limits.message_bytes_max,
           "default for the largest message or batch, with attributes")
      .bytes()
      .range(1'024, mebibyte);
  table
      .add("sns.policy-size", limits.policy_bytes_max,
           "largest access, delivery or data protection policy")
      .bytes()
      .range(1'024, mebibyte / 8);
  table
      .add("sns.jobs-size", limits.job_bytes_max,
           "size of the messages that may wait for fan-out, a quarter of it per topic; further "
           "publishes are throttled")
      .bytes()
      .range(4'096, mebibyte << 20);
  count("sns.job-subscribers", limits.job_subscribers_max, 256,
        "maximum number of subscribers per delivery job");
  count("sns.batch-entries", limits.batch_entries_max, 500, "maximum number of messages per batch");
  count("sns.batch-id-length", limits.batch_id_max, 1'024, "longest id of a batch entry");
  count("sns.name-length", limits.name_max, 1'024, "longest topic name");
  count("sns.subject-length", limits.subject_max, 1'024, "longest subject");
  count("sns.group-id-length", limits.group_id_max, 128, "longest group or deduplication id");
  count("sns.page-size", limits.page_size, 1'000, "number of items per page of a listing");
  count("sns.tags", limits.tags_max, 200, "maximum number of tags per topic");
  count("sns.tag-key-length", limits.tag_key_max, 1'024, "longest tag key");
  count("sns.tag-value-length", limits.tag_value_max, 1'024, "longest tag value");
  count("sns.topics", limits.topics_max, 10'000'000,
        "maximum number of standard topics per account and region");
  count("sns.fifo-topics", limits.fifo_topics_max, 10'000'000,
        "maximum number of FIFO topics per account and region");
  count("sns.subscriptions", limits.subscriptions_max, 12'500'000,
        "maximum number of subscriptions per topic");
  count("sns.filter-policies", limits.filter_policies_max, 1'000'000,
        "maximum number of filter policies per topic");
  count("sns.account-filter-policies", limits.account_filter_policies_max, 10'000'000,
        "maximum number of filter policies per account and region");
  table.add("sns.token-lifetime", limits.token_lifetime, "time to confirm a subscription")
      .range(1s, 24h * 365);
  table
      .add("sns.deduplication", limits.deduplication,
           "how long FIFO topics remember deduplication ids")
      .range(1s, 24h);
  declare_http_delivery(table, values);
}

}  // namespace canopy::node
