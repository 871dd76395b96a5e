#include "gateway/bridges/backlog.hpp"

#include "overlay/durable/calls.hpp"
#include "overlay/peer/common/values.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"

namespace canopy::detail {

namespace {

std::size_t content_bytes(const Message& message) {
  std::size_t bytes = message.payload.size();
  for (const auto& [key, value] : message.headers) bytes += key.size() + value.size();
  return bytes;
}

queue::Multicast to_multicast(const Message& message) {
  const std::string_view bytes = message.payload.view();
  return {
      {node::to_id(message.id.publisher), message.id.incarnation, message.id.sequence},
      message.headers,
      Buffer(std::shared_ptr<const char[]>(message.payload.owner(), bytes.data()), 0, bytes.size()),
      {},
      durable::is_log_epoch(message.epoch) ? message.position : 0};
}

}  // namespace

queue::SendMulticasts Backlog::first_part(const std::string& cluster) const {
  queue::SendMulticasts part{name, shown_group, {}, 0};
  std::size_t bytes = 0;
  for (const Message& message : received) {
    if (bytes >= part_bytes_max || part.multicasts.size() == part_messages_max) break;
    bytes += content_bytes(message);
    part.multicasts.push_back(to_multicast(message));
    if (message.group.name != group.name)
      part.multicasts.back().shown_group = shown_name({message.group.name, group.creator}, cluster);
  }
  return part;
}

void Backlog::erase_first(std::size_t messages) {
  received.erase(received.begin(), received.begin() + static_cast<std::ptrdiff_t>(messages));
}

void Backlog::end_subscription() {
  if (!subscription) return;
  subscription.drain();
  for (Event& event : SubscriptionReader::of(subscription).poll(SIZE_MAX, {}).events)
    if (auto* message = std::get_if<Message>(&event)) received.push_back(std::move(*message));
  subscription = {};
}

}  // namespace canopy::detail
