#include "storage/topic/handlers/publishing.hpp"

#include "storage/queue/validation/message_checks.hpp"
#include "storage/topic/message/message_reader.hpp"

namespace canopy::topic {

namespace {

json::object publish_response(const std::vector<Message>& messages, bool batch, bool fifo) {
  json::array successful;
  for (const Message& message : messages) {
    json::object entry{{"MessageId", message.id}};
    if (fifo) entry["SequenceNumber"] = sequence_number(message.number);
    if (!batch) return entry;
    entry["Id"] = message.content.id;
    successful.push_back(std::move(entry));
  }
  return {{"Successful", std::move(successful)}, {"Failed", json::array()}};
}

}  // namespace

void publish(ActiveTopic& topic, const Request& request,
             const std::function<void(const json::object&)>& respond) {
  const Parameters parameters = request.parameters();
  const PublishRules rules{topic.limits, topic.fifo,
                           topic.attribute("ContentBasedDeduplication") == "true",
                           topic.message_bytes_max()};
  const bool batch = request.action == "PublishBatch";
  std::vector<Message> messages =
      batch ? read_batch(parameters, rules) : std::vector{read_message(parameters, rules)};
  if (topic.fan_out.full()) {
    topic.count(Count::throttled, messages.size());
    throw Rejection("Throttled", "Too many messages are waiting for fan-out. Try again.", 429);
  }
  auto trace = parameters.find("TraceHeader");
  if (trace && queue::check_trace_header(*trace, topic.context.config.queue_limits)) trace.reset();
  for (Message& message : messages) {
    message.base_url = request.base_url;
    message.content.trace_of_request = trace;
  }
  if (topic.fifo)
    return topic.deduplication.publish(std::move(messages),
                                       [batch, respond](const std::vector<Message>& published) {
                                         respond(publish_response(published, batch, true));
                                       });
  for (Message& message : messages) topic.fan_out.add(message);
  topic.fan_out.commit();
  topic.count(Count::published, messages.size());
  respond(publish_response(messages, batch, false));
}

}  // namespace canopy::topic
