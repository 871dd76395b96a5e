#include "storage/queue/format/partition_ops.hpp"

namespace canopy::queue::op {

Action call(const QueueName& queue, const Any& operation) {
  return ExtensionCall{std::string(extension), queue, buffer_from(pack(operation))};
}

std::optional<Any> decode(const Buffer& body) { return unpack<Any>(body); }

Outcome packed_reply(std::string bytes) { return ExtensionResult{{buffer_from(std::move(bytes))}}; }

}  // namespace canopy::queue::op
