// The configuration of a gateway's topics (the Amazon SNS API). Plain values.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <string>
#include <vector>

namespace canopy {

// The defaults are Amazon's, where Amazon has such a limit.
struct TopicLimits {
  std::size_t message_bytes_max = 262'144;  // also of a whole batch
  std::size_t batch_entries_max = 10;
  std::size_t batch_id_max = 80;
  std::size_t name_max = 256;
  std::size_t subject_max = 100;
  std::size_t group_id_max = 128;  // also of a deduplication id
  std::size_t page_size = 100;
  std::size_t tags_max = 50;
  std::size_t tag_key_max = 128;
  std::size_t tag_value_max = 256;
  std::size_t policy_bytes_max = 30'720;  // also of every other attribute but a filter policy
  // Per account, region and storage partition.
  std::size_t topics_max = 100'000;
  std::size_t fifo_topics_max = 1'000;
  std::size_t account_filter_policies_max = 10'000;
  // Per topic.
  std::size_t filter_policies_max = 200;
  std::size_t subscriptions_max = 100'000;
  std::chrono::seconds token_lifetime{172'800};
  std::chrono::seconds deduplication{300};

  // Messages of one storage partition that wait for fan-out. One topic may use a quarter.
  std::size_t job_bytes_max = 256U << 20;
  std::size_t job_subscribers_max = 100;  // of one delivery job

  std::size_t http_requests_max = 512;  // at the same time
  std::chrono::seconds http_timeout{15};
  // Older messages are given up while their endpoint fails.
  std::chrono::seconds http_retention{3'600};
  // This many consecutive failures within a minute suspend an endpoint.
  std::size_t suspension_failures = 10;
  std::chrono::seconds suspension{60};
};

struct GatewayTopic {
  std::string name;
  std::map<std::string, std::string> attributes = {};  // as CreateTopic takes them
};

struct GatewaySubscription {
  std::string topic;
  std::string protocol;
  std::string endpoint;                                // for "sqs", a queue's name or ARN
  std::map<std::string, std::string> attributes = {};  // as Subscribe takes them
};

struct TopicOptions {
  // Created or updated before the first request is served, in the default account and region.
  std::vector<GatewayTopic> topics = {};
  std::vector<GatewaySubscription> subscriptions = {};

  TopicLimits limits = {};

  // CIDR ranges that HTTP subscribers must not be in, besides the link-local ones.
  std::vector<std::string> http_deny = {};
  // Exceptions to the denied ranges.
  std::vector<std::string> http_allow = {};
  // PEM certificates that verify HTTPS subscribers. If empty, the system's are used.
  std::string http_ca_file = {};
};

}  // namespace canopy
