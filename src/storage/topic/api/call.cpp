#include "storage/topic/api/call.hpp"

#include <boost/json/serialize.hpp>

#include "base/base64.hpp"
#include "storage/queue/api/arn.hpp"

namespace canopy::topic {

namespace {

void expand_short_names(Request& request) {
  const Parameters parameters = request.parameters();
  const auto is_name = [](const std::string& text) {
    return !text.empty() && text.find(':') == std::string::npos;
  };
  if (const std::string name = parameters.text("TopicArn"); is_name(name))
    request.members["TopicArn"] = TopicName{request.region, request.caller.account, name}.arn();
  if (const std::string name = parameters.text("Endpoint");
      is_name(name) && parameters.text("Protocol") == "sqs")
    request.members["Endpoint"] = queue::arn_of({request.region, request.caller.account, name});
}

TopicName publish_target(const Parameters& parameters) {
  if (!parameters.text("PhoneNumber").empty()) throw unsupported("PhoneNumber Reason: SMS");
  if (const auto arn = parameters.find("TopicArn")) return parse_topic_arn(*arn);
  const auto arn = parameters.find("TargetArn");
  if (!arn) throw no_value("TopicArn or TargetArn");
  TopicName target = parse_topic_arn(*arn, "TargetArn");
  if (target.name.find('/') != std::string::npos)
    throw invalid("TargetArn Reason: No endpoint found for the target arn specified");
  return target;
}

TopicName required_topic(const Parameters& parameters, std::string_view name) {
  const auto arn = parameters.find(name);
  if (!arn) throw no_value(name);
  return parse_topic_arn(*arn, name);
}

TopicName addressed_topic(const Request& request) {
  const std::string& action = request.action;
  const Parameters parameters = request.parameters();
  if (action == "Publish") return publish_target(parameters);
  if (action == "CreateTopic") {
    const std::string name = parameters.required("Name");
    if (!is_identifier(name.substr(0, name.ends_with(".fifo") ? name.rfind('.') : name.size())))
      throw invalid("Topic Name");
    return {request.region, request.caller.account, name};
  }
  if (action == "Unsubscribe" || action.ends_with("SubscriptionAttributes"))
    return topic_of_subscription(parameters.text("SubscriptionArn"));
  if (action.ends_with("Resource") || action.ends_with("DataProtectionPolicy"))
    return required_topic(parameters, "ResourceArn");
  return required_topic(parameters, "TopicArn");
}

queue::QueueName route(const Request& request) {
  const std::string& action = request.action;
  if (action == "ListTopics" || action == "ListSubscriptions" || action == "GetWorkerStats" ||
      action == "ManageService")
    return {};
  if (action == "GetSigningKey" || action == "GetCertificate")
    return hidden_queue({"global", "000000000000", "signing.key"});  // not a valid topic name
  const TopicName topic = addressed_topic(request);
  const bool has_region = !request.caller.local && !request.caller.account.empty();
  if (has_region && topic.region != request.region) throw invalid("TopicArn");
  return hidden_queue(topic);
}

// A token is judged before its topic is looked up, so the error does not show whether that exists.
void check_token_syntax(const std::string& token) {
  if (token.empty() || token.find_first_not_of("0123456789abcdefABCDEF") != std::string::npos)
    throw Rejection("InvalidParameter", "Invalid token");
}

json::object decode_body(const Buffer& body) {
  auto response = parse_json_object(body.view());
  if (!response) throw Rejection("InternalError", "A partition's response is unreadable.", 500);
  const json::value* status = response->if_contains("ErrorStatus");
  if (status == nullptr) return std::move(*response);
  const Parameters error(*response);
  throw Rejection(error.text("Code"), error.text("Message"), status->to_number<std::uint16_t>());
}

json::object response_without_topic(std::string_view action) {
  if (action == "DeleteTopic" || action == "Unsubscribe") return {};
  if (action == "ConfirmSubscription") throw invalid("Token");
  if (action == "GetCertificate") throw not_found("Certificate");
  if (action.ends_with("Resource"))
    throw Rejection("ResourceNotFound", "Resource does not exist", 404);
  throw not_found(action.ends_with("SubscriptionAttributes") ? "Subscription" : "Topic");
}

json::object merge_pages(const std::vector<json::object>& pages) {
  std::map<std::string_view, const json::value*> items;
  for (const json::object& page : pages)
    for (const auto& item : page.at("Items").as_object()) items.emplace(item.key(), &item.value());
  const auto size = pages.front().at("PageSize").to_number<std::size_t>();
  json::array list;
  std::string_view last_key;
  for (auto item = items.begin(); item != items.end() && list.size() < size; ++item) {
    list.push_back(*item->second);
    last_key = item->first;
  }
  json::object response;
  response[pages.front().at("List").as_string()] = std::move(list);
  if (items.size() > size) response["NextToken"] = to_base64(last_key);
  return response;
}

}  // namespace

queue::ExtensionCall encode_request(Request request) {
  constexpr std::size_t region_bytes_max = 64;
  if (!is_identifier(request.region) || request.region.size() > region_bytes_max)
    throw invalid("Region");
  if (request.caller.local) expand_short_names(request);
  queue::QueueName name = route(request);
  if (request.action == "ConfirmSubscription")
    check_token_syntax(request.parameters().required("Token"));
  request.members["Action"] = request.action;
  request.members["Region"] = request.region;
  request.members["BaseUrl"] = request.base_url;
  return {std::string(extension_name), std::move(name),
          Buffer::copy_of(json::serialize(request.members)),
          request.action == "CreateTopic" || request.action == "GetSigningKey"};
}

Request decode_request(queue::Caller caller, const queue::ExtensionCall& call) {
  auto members = parse_json_object(call.body.view());
  if (!members) throw invalid("The request contains text that is not valid UTF-8");
  const Parameters header(*members);
  Request request{
      std::move(caller), header.text("Action"), header.text("Region"), header.text("BaseUrl"), {}};
  request.members = std::move(*members);
  request.topic = topic_of_queue(call.queue).value_or(TopicName());
  return request;
}

queue::ExtensionCall internal_call(std::string_view action, queue::QueueName hidden) {
  return {std::string(extension_name), std::move(hidden),
          Buffer::copy_of(json::serialize(json::object{{"Action", action}}))};
}

json::object error_response(const Rejection& rejection) {
  return {{"ErrorStatus", rejection.status()},
          {"Code", rejection.code()},
          {"Message", rejection.what()}};
}

queue::Outcome encode_response(const json::object& response) {
  return queue::ExtensionResult{{Buffer::copy_of(json::serialize(response))}};
}

json::object decode_response(std::string_view action, const queue::Outcome& outcome) {
  if (outcome.has_error()) {
    if (outcome.error().code == queue::ErrorCode::queue_does_not_exist)
      return response_without_topic(action);
    const queue::ErrorInfo& info = queue::info(outcome.error().code);
    throw Rejection(std::string(info.query_code), outcome.error().message, info.http_status);
  }
  std::vector<json::object> responses;
  if (const auto* result = get_if<queue::ExtensionResult>(&*outcome))
    for (const Buffer& body : result->bodies) responses.push_back(decode_body(body));
  if (responses.empty()) throw unavailable("no partition has responded");
  return responses.front().contains("List") ? merge_pages(responses) : std::move(responses.front());
}

Page::Page(const Request& request, std::size_t size) : size_(size) {
  const std::string token = request.parameters().text("NextToken");
  if (token.empty()) return;
  after_ = from_base64(token).value_or("");
  if (!after_.starts_with("arn:")) throw invalid("NextToken");
}

json::object Page::response(std::string_view list_name) const {
  return {{"List", list_name}, {"PageSize", size_}, {"Items", items_}};
}

}  // namespace canopy::topic
