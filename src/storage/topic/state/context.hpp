// What the topics of one partition share: the host, the configuration and the limited resources.
#pragma once

#include <map>
#include <string>

#include <canopy/topic_options.hpp>

#include "base/random.hpp"
#include "storage/topic/api/names.hpp"
#include "storage/topic/state/signer.hpp"
#include "storage/topic/state/slots.hpp"

namespace canopy::topic {

struct Config {
  TopicLimits limits;
  queue::Limits queue_limits;
  std::string operator_account;  // its root user may call ManageService
};

// Of one account in one region.
struct Usage {
  std::size_t topics = 0;
  std::size_t fifo_topics = 0;
  std::size_t filter_policies = 0;
};

struct Context {
  Context(Host& outside, Config with) : host(outside), config(std::move(with)) {}

  std::array<Slots*, 3> all_slots() { return {&rounds, &backlog_batches, &http_requests}; }
  Usage& usage_of(const TopicName& topic) { return usage[{topic.account, topic.region}]; }

  Host& host;
  const Config config;
  Random random{host.entropy()};
  Signer signer{host};
  Slots rounds{host, 32};           // of fan-out
  Slots backlog_batches{host, 32};  // for queues and groups
  Slots http_requests{host, config.limits.http_requests_max};
  std::size_t job_bytes = 0;
  std::map<std::pair<std::string, std::string>, Usage> usage;
};

}  // namespace canopy::topic
