#include "sim/cluster/nats_reader.hpp"

#include "overlay/peer/subscriptions/message_run.hpp"

namespace canopy::sim {

std::shared_ptr<QueueRoom> NatsReader::room() {
  const auto unlimited = std::make_shared<QueueRoom>(SIZE_MAX);
  return detail::OrderedRoom{unlimited, shared_from_this(), 1}.as_shared_room();
}

std::vector<canopy::Event> NatsReader::read(detail::SubscriptionReader& queue,
                                            std::size_t bytes_max, std::function<void()> ready) {
  std::vector<canopy::Event> events;
  const auto add = [&](canopy::Event event, std::uint32_t count) {
    if (auto* run = std::get_if<Message>(&event)) {
      events.append_range(node::events_of(std::move(*run), count));
    } else if (!detail::SubscriptionReader::is_skip(event)) {
      events.push_back(std::move(event));
    }
  };
  do {
    taken_.clear();
    take(bytes_max, taken_);
    for (const Arrival& arrival : taken_) {
      if (arrival.batch.count != 0) {
        node::Run run = node::run_of_named({}, arrival.batch, SIZE_MAX);
        add(std::move(run.message), run.count);
      } else if (arrival.tag != 0) {
        for (auto& queued : queue.take_runs(SIZE_MAX, nullptr, arrival.number))
          add(std::move(queued.event), queued.count);
      }
    }
  } while (events.empty() && !taken_.empty());
  if (events.empty()) ready_ = std::move(ready);
  return events;
}

void NatsReader::on_ready() {
  if (const std::function<void()> ready = std::exchange(ready_, nullptr)) ready();
}

}  // namespace canopy::sim
