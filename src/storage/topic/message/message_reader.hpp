// Reads and validates the messages of Publish and PublishBatch. Pure functions, which throw
// Rejection.
#pragma once

#include <vector>

#include <canopy/topic_options.hpp>

#include "storage/topic/api/parameters.hpp"
#include "storage/topic/message/message.hpp"

namespace canopy::topic {

struct PublishRules {
  const TopicLimits& limits;
  bool fifo = false;
  bool content_based_deduplication = false;
  std::size_t message_bytes_max = limits.message_bytes_max;  // also of a whole batch
};

Message read_message(const Parameters& parameters, const PublishRules& rules);

// One invalid entry fails the whole batch. Each entry's id is in `content.id`.
std::vector<Message> read_batch(const Parameters& parameters, const PublishRules& rules);

}  // namespace canopy::topic
