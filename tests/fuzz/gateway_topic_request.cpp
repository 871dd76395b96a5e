// SNS requests, from the form to the envelope. Every envelope and error must be valid JSON.
#include <cstdint>
#include <string_view>

#include "base/assert.hpp"
#include "gateway/aws/topic_protocol.hpp"
#include "storage/topic/api/call.hpp"
#include "storage/topic/handlers/endpoints.hpp"
#include "storage/topic/message/message_reader.hpp"
#include "storage/topic/message/notification.hpp"
#include "storage/topic/state/records.hpp"

namespace canopy::topic {
namespace {

void read_fuzzed_request(const Request& request) {
  const Parameters parameters = request.parameters();
  if (request.action == "Subscribe") {
    check_endpoint(parameters.required("Protocol"), without_password(parameters.text("Endpoint")),
                   false);
    Subscription subscription;
    subscription.attributes = parameters.text_map("Attributes");
    return subscription.read_settings();
  }
  const Page page(request, 1);
  const TopicLimits limits;
  const PublishRules rules{limits, request.topic.name.ends_with(".fifo"), true};
  for (const Message& message : request.action == "PublishBatch"
                                    ? read_batch(parameters, rules)
                                    : std::vector{read_message(parameters, rules)}) {
    Notification notification(Codec<Message>::decode(encode(message)));
    const Buffer envelope = notification.envelope("sqs", "arn", {"arn", "1", nullptr, true});
    CANOPY_ASSERT(Parameters(parse_json_object(envelope.view()).value()).text("Message") ==
                  notification.raw_body("sqs").view());
  }
}

}  // namespace
}  // namespace canopy::topic

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace canopy::topic;
  canopy::gateway::QueryTree query;
  if (!query.add({reinterpret_cast<const char*>(data), size})) return 0;
  try {
    const json::object members = canopy::gateway::topic_parameters(query);
    read_fuzzed_request(decode_request(
        {}, encode_request({{}, Parameters(members).text("Action"), "r", {}, members})));
  } catch (const Rejection& rejection) {
    const auto result =
        get<canopy::queue::ExtensionResult>(*encode_response(error_response(rejection)));
    CANOPY_ASSERT(parse_json_object(result.bodies.front().view()).has_value());
  }
  return 0;
}
