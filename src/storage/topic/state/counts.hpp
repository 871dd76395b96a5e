// The events that are counted for each topic and for the whole gateway.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "base/text/counter_info.hpp"

namespace canopy::topic {

#define CANOPY_TOPIC_COUNTERS(COUNTER)                                                             \
  COUNTER(published, {"topic.published", "Messages published to topics."})                         \
  COUNTER(duplicates, {"topic.duplicates", "Duplicate publishes to FIFO topics."})                 \
  COUNTER(throttled, {"topic.throttled", "Publishes to topics that were throttled.",               \
                      warns("limit", "publishes to topics were throttled",                         \
                            "Repair slow subscribers, or raise --sns-jobs-size.")})                \
  COUNTER(delivered, {"topic.delivered", "Deliveries to topic subscriptions."})                    \
  COUNTER(filtered, {"topic.filtered", "Deliveries skipped by a filter policy."})                  \
  COUNTER(retried, {"topic.retried", "Deliveries that were retried."})                             \
  COUNTER(dead_lettered,                                                                           \
          {"topic.dead_lettered", "Failed deliveries sent to a dead-letter queue."})               \
  COUNTER(dropped, {"topic.dropped", "Failed deliveries that were discarded.",                     \
                    warns("loss", "topics dropped messages that they could not deliver",           \
                          "Repair the endpoint, and give the subscription a RedrivePolicy.")})     \
  COUNTER(unsupported, {"topic.unsupported", "Deliveries skipped for an unsupported protocol.",    \
                        warns("loss", "topics skipped deliveries by a protocol that Canopy lacks", \
                              "End these subscriptions with `canopy topic unsubscribe`.")})        \
  COUNTER(suspensions, {"topic.suspensions", "Times deliveries to an endpoint were suspended."})   \
  COUNTER(loops, {"topic.loops", "Messages stopped because they would loop."})                     \
  COUNTER(                                                                                         \
      discarded,                                                                                   \
      {"topic.discarded", "Undelivered messages of deleted subscriptions and topics.",             \
       warns("loss", "messages were still waiting when their subscription or topic was deleted",   \
             "The log names it. Let the jobs and the backlog in `canopy topic stats` reach"        \
             " 0 before deleting.")})

#define CANOPY_COUNT_VALUE(field, ...) field,
#define CANOPY_COUNT_NAME(field, ...) #field,
#define CANOPY_COUNT_INFO(field, ...) __VA_ARGS__,

enum class Count : std::uint8_t { CANOPY_TOPIC_COUNTERS(CANOPY_COUNT_VALUE) };

// In the order of Count.
inline constexpr auto count_names =
    std::to_array<std::string_view>({CANOPY_TOPIC_COUNTERS(CANOPY_COUNT_NAME)});
inline constexpr CounterInfo count_infos[] = {CANOPY_TOPIC_COUNTERS(CANOPY_COUNT_INFO)};

}  // namespace canopy::topic
