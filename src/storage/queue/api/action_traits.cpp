#include "storage/queue/api/action_traits.hpp"

namespace canopy::queue {

namespace {

std::size_t entry_bytes(const SendEntry& entry) {
  std::size_t bytes = entry.body.size();
  for (const auto& [name, attribute] : entry.attributes)
    bytes += name.size() + attribute.type.size() + attribute.value.size();
  return bytes;
}

std::size_t entry_bytes(const Multicast& multicast) {
  std::size_t bytes = sizeof multicast + multicast.body.size();
  for (const auto& [key, value] : multicast.headers) bytes += key.size() + value.size();
  return bytes;
}

template <class... T>
const QueueName* queue_if(const Action& action) {
  const QueueName* name = nullptr;
  ((name = holds_alternative<T>(action) ? &get<T>(action).queue : name), ...);
  return name;
}

}  // namespace

std::size_t payload_bytes(const Action& action) {
  std::size_t bytes = 0;
  if (const auto* send = get_if<SendMessage>(&action)) bytes += entry_bytes(send->entry);
  if (const auto* batch = get_if<SendMessageBatch>(&action))
    for (const SendEntry& entry : batch->entries) bytes += entry_bytes(entry);
  if (const auto* send = get_if<SendMulticasts>(&action))
    for (const Multicast& multicast : send->multicasts) bytes += entry_bytes(multicast);
  if (const auto* call = get_if<ExtensionCall>(&action)) bytes += call->body.size();
  return bytes;
}

const QueueName* made_by_use(const Action& action) {
  const QueueName* name = queue_if<SendMessage, SendMessageBatch, ReceiveMessage, PeekMessage,
                                   GetQueueUrl, GetQueueAttributes>(action);
  return name != nullptr && !is_hidden(*name) ? name : nullptr;
}

CreateQueue default_creation(const QueueName& name) {
  CreateQueue create{name, {}, {}};
  if (name.name.ends_with(".fifo")) create.attributes["FifoQueue"] = "true";
  return create;
}

}  // namespace canopy::queue
