// Finds the consumers of durable groups that have missed messages or lag. No I/O.
#pragma once

#include <map>
#include <tuple>

#include "gateway/log_usage.hpp"
#include "node/diagnostics/gateway_facts.hpp"

namespace canopy::node {

class ConsumerCheck {
 public:
  static constexpr std::uint64_t notable_lag = 1'000;

  // Replaces the consumers in `facts`. The stored position in a busy group always trails, so a
  // consumer does not lag if it has read all that the log had at the previous call.
  void update(const LogUsage& usage, GatewayFacts& facts);

 private:
  struct Progress {
    std::uint64_t position = 0;
    std::uint64_t last = 0;
  };

  // By the group's creator and name, and the consumer's name.
  std::map<std::tuple<std::string, std::string, std::string>, Progress> previous_;
};

}  // namespace canopy::node
