#include "overlay/node/subscriptions/message_run.hpp"

#include "overlay/wire/batch.hpp"

namespace canopy::node {

void take_from_run(Message& run, std::uint32_t count, std::uint32_t taken,
                   std::vector<Event>* events) {
  wire::BatchReader reader(run.payload.view(), count);
  const Payload batch = std::exchange(run.payload, {});
  for (std::uint32_t i = 0; i < taken; ++i) {
    if (events) {
      auto& message = std::get<Message>(events->emplace_back(run));
      message.payload = Payload(batch.owner(), reader.next_payload(message.headers));
    } else {
      reader.next();
    }
    ++run.id.sequence;
    if (run.epoch != 0) ++run.position;
  }
  run.payload =
      Payload(batch.owner(), count - taken == 1 ? reader.next_payload(run.headers) : reader.rest());
}

}  // namespace canopy::node
