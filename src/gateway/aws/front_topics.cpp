// The part of Front that takes SNS requests and writes their responses.
#include <boost/json/serialize.hpp>

#include "base/json_text.hpp"
#include "base/text/json_scan.hpp"
#include "base/text_reader.hpp"
#include "gateway/aws/front.hpp"
#include "gateway/aws/topic_protocol.hpp"
#include "storage/topic/api/call.hpp"
#include "storage/topic/message/signing_key.hpp"

namespace canopy::gateway {

namespace {

// The result refers to the rejection's code.
Failure topic_failure(const topic::Rejection& rejection) {
  return {"com.amazonaws.sns#",
          {rejection.code(), rejection.code(), rejection.status(), rejection.status() < 500},
          rejection.what()};
}

// SQS has AddPermission and RemovePermission too.
std::optional<std::size_t> topic_action_of(std::string_view name, const QueryTree& query) {
  if (action_index(name) && query.root().child("TopicArn") == nullptr) return std::nullopt;
  return action_index(std::string(topic_action_prefix).append(name));
}

// The links in messages need no signature, because their tokens and ids are secret.
bool follows_link(const Request& request, std::string_view action, const QueryTree& query) {
  return (action == "ConfirmSubscription" || action == "Unsubscribe") &&
         (request.method == "GET" || request.method == "POST") &&
         request.field("authorization").empty() &&
         query.root().child("X-Amz-Credential") == nullptr;
}

}  // namespace

template <class Read>
Front::Taken Front::topic_work(const Reply& reply, const Identity& who, std::string base_url,
                               Read read_parameters) {
  try {
    return Work{who.caller,
                topic::encode_request({who.caller, std::string(bare_action_name(reply.action)),
                                       who.region, std::move(base_url), read_parameters()}),
                reply};
  } catch (const topic::Rejection& rejection) {
    return fail(reply.protocol, reply.action, topic_failure(rejection));
  }
}

std::optional<Front::Taken> Front::take_certificate(Incoming& in) {
  if (!in.path.starts_with(topic::certificate_path_prefix)) return std::nullopt;
  const std::size_t action = action_index("SNS.GetCertificate").value();
  shared_.statistics.count_call(action);
  return topic_work({Protocol::topic_query, action, {}, in.route.address},
                    {{}, shared_.options.access.default_region}, {}, [&in] {
                      return boost::json::object{{"Path", in.path}};
                    });
}

std::optional<Front::Taken> Front::take_topic_query(Incoming& in, std::string_view name,
                                                    const QueryTree& query) {
  constexpr Protocol protocol = Protocol::topic_query;
  if (is_mobile_action(name))
    return fail(protocol,
                topic_failure(
                    {"InvalidAction", "SMS and mobile push actions are not supported by Canopy."}));
  const auto action = topic_action_of(name, query);
  if (!action) return std::nullopt;
  shared_.statistics.count_call(*action);
  boost::system::result<Identity, Failure> who =
      Identity{{}, shared_.options.access.default_region};
  if (!follows_link(in.request, name, query)) who = admit(in, *action);
  if (who.has_error()) return fail(protocol, *action, who.error());
  return topic_work({protocol, *action, {}, in.route.address}, *who, in.route.base_url.text(), [&] {
    boost::json::object parameters = topic_parameters(query);
    if (const std::string_view trace = in.request.field("x-amzn-trace-id"); !trace.empty())
      parameters["TraceHeader"] = trace;
    return parameters;
  });
}

Front::Taken Front::take_topic_call(std::size_t action, std::string_view body,
                                    const Identity& who) {
  return topic_work({Protocol::json, action, {}, who.caller.source_ip}, who, {}, [body] {
    constexpr std::size_t values_max = 250'000;
    if (const auto excess = find_json_excess(body, {values_max, values_max}))
      throw topic::invalid(excess->message);
    auto parameters = topic::parse_json_object(without_byte_order_mark(body));
    if (parameters) return *std::move(parameters);
    std::string problem = "The request is not a JSON object in UTF-8";
    try {
      parse_json_text(body);
    } catch (const std::runtime_error& error) {
      problem.append(": ").append(error.what());
    }
    throw topic::invalid(problem);
  });
}

Answer Front::finish_topic(const Reply& reply, const queue::Outcome& outcome) {
  const std::string_view action = bare_action_name(reply.action);
  if (outcome.has_error()) log_refusal(reply, outcome.error());
  try {
    const boost::json::object response = topic::decode_response(action, outcome);
    const topic::Parameters members(response);
    if (action == "ManageService" && members.text("Task") == "ClearAPIStats")
      shared_.statistics.clear_counts();
    const std::string id = request_id();
    if (reply.protocol == Protocol::json)
      return {200, plain_json_type, id, {}, boost::json::serialize(response)};
    if (action == "GetCertificate") return {200, "text/plain", id, {}, members.text("Certificate")};
    return {200, "text/xml", id, {}, topic_response_xml(action, response, id)};
  } catch (const topic::Rejection& rejection) {
    if (rejection.code() == "AuthorizationError")
      shared_.refusals.record(RefusalCause::authorization, reply.client_address, rejection.what());
    return fail(reply.protocol, reply.action, topic_failure(rejection));
  }
}

}  // namespace canopy::gateway
