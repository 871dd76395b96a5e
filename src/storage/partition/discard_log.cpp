#include "storage/partition/discard_log.hpp"

#include <utility>

#include "io/log.hpp"
#include "storage/queue/api/arn.hpp"
#include "storage/queue/api/shard_name.hpp"
#include "storage/topic/api/names.hpp"

namespace canopy::node {

void DiscardLog::add(const queue::QueueName& name, const queue::Discards& discards) {
  constexpr std::size_t names_max = 20;
  const auto topic_name = topic::topic_of_queue(name);
  std::string shown = topic_name ? "the bridges of the topic " + topic_name->name
                                 : queue::arn_of(queue::unsharded(name));
  if (unlogged_.size() >= names_max && !unlogged_.contains(shown)) shown = "other queues";
  unlogged_[shown] += discards;
}

void DiscardLog::write(WallTime now) {
  next_write_ = now + std::chrono::seconds(10);
  for (const auto& [name, discards] : std::exchange(unlogged_, {})) {
    if (discards.expired > 0)
      log::warn("queues: discarded {} message(s) of {}: older than MessageRetentionPeriod",
                discards.expired, name);
    if (discards.moves_dropped > 0)
      log::warn("queues: discarded {} message(s) moving to {}: source and target were deleted",
                discards.moves_dropped, name);
  }
}

}  // namespace canopy::node
