#include "gateway/consumer_check.hpp"

#include <utility>

#include <fmt/core.h>

namespace canopy::node {

void ConsumerCheck::update(const LogUsage& usage, GatewayFacts& facts) {
  facts.overtaken_consumers.clear();
  facts.lagging_consumers.clear();
  const auto judge = [&](const std::string& label, const LogUsage::Consumer& consumer,
                         bool keeps_up) {
    if (consumer.expired != 0)
      facts.overtaken_consumers.push_back(fmt::format(
          "{} has missed {} message(s), which expired unread", label, consumer.expired));
    else if (consumer.behind >= notable_lag && !keeps_up)
      facts.lagging_consumers.push_back(
          fmt::format("{} is {} messages behind", label, consumer.behind));
  };
  const auto earlier = std::exchange(previous_, {});
  for (const LogUsage::Consumer& consumer : usage.consumers) {
    const std::tuple key(consumer.group.creator, consumer.group.name, consumer.name);
    const std::uint64_t position = consumer.last - consumer.behind;
    previous_[key] = {position, consumer.last};
    const auto before = earlier.find(key);
    judge(fmt::format("the consumer '{}' of '{}'", consumer.name, consumer.group.name), consumer,
          before != earlier.end() && position > before->second.position &&
              position >= before->second.last);
  }
  judge("a consumer that is not named here (see `canopy groups --all`)", usage.other_consumers,
        false);
}

}  // namespace canopy::node
