// The routes through which the console reaches queues, topics and their storage.
#include <algorithm>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "base/text.hpp"
#include "clients/session/admin_log.hpp"
#include "clients/session/group_subscription.hpp"
#include "clients/web/pubsub/commands.hpp"
#include "clients/web/routes/handlers.hpp"
#include "gateway/aws/queue_url.hpp"
#include "io/http/http_text.hpp"
#include "storage/queue/api/arn.hpp"

namespace canopy::clients::web {
namespace {

constexpr auto action_timeout = std::chrono::seconds(30);

constexpr std::string_view console_actions[] = {"CreateQueue",
                                                "DeleteQueue",
                                                "GetQueueAttributes",
                                                "SetQueueAttributes",
                                                "PeekMessage",
                                                "ReceiveMessage",
                                                "ChangeMessageVisibility",
                                                "DeleteMessage",
                                                "SendMessage",
                                                "PurgeQueue",
                                                "StartMessageMoveTask",
                                                "ListMessageMoveTasks",
                                                "SNS.CreateTopic",
                                                "SNS.DeleteTopic",
                                                "SNS.ListTopics",
                                                "SNS.GetTopicAttributes",
                                                "SNS.SetTopicAttributes",
                                                "SNS.GetTopicStats",
                                                "SNS.Publish",
                                                "SNS.Subscribe",
                                                "SNS.Unsubscribe",
                                                "SNS.ListSubscriptionsByTopic",
                                                "SNS.GetSubscriptionAttributes",
                                                "SNS.SetSubscriptionAttributes"};

// The parameters of each storage command, as openapi.yaml describes them.
constexpr std::pair<std::string_view, std::string_view> storage_parameters[] = {
    {"ls", ""},
    {"where", "queue"},
    {"job", "job"},
    {"rebuild", ""},
    {"attach", "url partitions allow_unreplicated"},
    {"add", "pool url partitions weight zone"},
    {"weight", "pool weight"},
    {"zone", "pool zone"},
    {"pin", "account pool"},
    {"unpin", "account"},
    {"forget", "pool"},
    {"forget-empty", "pool"},
    {"rm", "pool"},
    {"drain", "pool delete_duplicates"},
    {"migrate", "queue pool"}};

void refuse_unknown_storage_parameters(std::string_view command, std::string_view body) {
  for (const auto& [known, names] : storage_parameters) {
    if (known != command || body.empty()) continue;
    Fields fields = Fields::from_json(body);
    gateway::for_each_part(names, ' ', [&fields](std::string_view name) { fields.find(name); });
    fields.refuse_unknown();
  }
}

// The gateway skips unknown members, as AWS does, and would act in its default account and region.
void refuse_query_parameters_in(std::string_view body) {
  const Fields fields = fields_or_none(body);
  for (const char* name : {"account", "region", "group_token"})
    if (fields.contains(name)) fields.refuse(name, "belongs in the query");
}

GatewayQueues& required_gateway(const Backend& backend) {
  if (backend.gateway()) return *backend.gateway();
  if (backend.hub.stopping)
    throw InvalidRequest("the daemon is shutting down", 503, "shutting_down");
  throw InvalidRequest("this daemon serves no queues or topics: start it with --gateway", 404,
                       "no_gateway");
}

Result queues_result(const queue::Survey& survey) {
  json::array queues;
  for (const queue::QueueSummary& queue : survey.queues)
    queues.push_back(json::object{{"name", queue.name.name},
                                  {"account", queue.name.account},
                                  {"region", queue.name.region},
                                  {"arn", queue::arn_of(queue.name)},
                                  {"visible", queue.visible},
                                  {"in_flight", queue.in_flight},
                                  {"delayed", queue.delayed},
                                  {"oldest_age_ms", queue.oldest_age_ms},
                                  {"dead_letter_arn", queue.dead_letter_arn}});
  return {json::object{{"queues", std::move(queues)}, {"complete", survey.complete}}};
}

void run_storage_command(Exchange& exchange, std::string_view command,
                         std::string_view parameters) {
  exchange.query.refuse_unknown();
  required_gateway(exchange.backend)
      .call_storage(
          {command, parameters.empty() ? "{}" : parameters, {}, {}, action_timeout},
          [session = exchange.http](const queue::Outcome& outcome) {
            if (outcome)
              return session->respond(
                  Response{200, "application/json",
                           std::string(get<queue::ExtensionResult>(*outcome).bodies.at(0).view())});
            const queue::Error error = outcome.error();
            switch (error.code) {
              case queue::ErrorCode::service_unavailable:
                return session->respond(failure(503, "unavailable", error.message));
              case queue::ErrorCode::queue_does_not_exist:
              case queue::ErrorCode::resource_not_found:
                return session->respond(failure(404, "not_found", error.message));
              default: return session->respond(InvalidRequest(error.message).result());
            }
          });
}

}  // namespace

void get_storage(Exchange& exchange) { run_storage_command(exchange, "ls", {}); }

void get_placement(Exchange& exchange) {
  const auto queue = exchange.query.text("queue");
  if (!queue) exchange.query.refuse("queue", "is required");
  run_storage_command(exchange, "where", json::serialize(json::object{{"queue", *queue}}));
}

void post_storage_command(Exchange& exchange) {
  const std::string_view body = exchange.http->request().body;
  refuse_unknown_storage_parameters(exchange.name, body);
  log_gateway_action(exchange.session, {"Storage." + exchange.name, body});
  run_storage_command(exchange, exchange.name, body);
}

void get_queues(Exchange& exchange) {
  const std::string prefix = exchange.query.text("prefix").value_or("");
  exchange.query.refuse_unknown();
  GatewayQueues& queues = required_gateway(exchange.backend);
  const auto respond = [session = exchange.http](const GatewayQueues::SurveyOutcome& survey) {
    session->respond(survey ? queues_result(*survey)
                            : failure(503, "unavailable", survey.error().message));
  };
  prefix.empty() ? queues.survey(respond) : queues.search(prefix, respond);
}

void post_gateway_action(Exchange& exchange) {
  required_gateway(exchange.backend);
  if (std::ranges::find(console_actions, exchange.name) == std::end(console_actions))
    throw InvalidRequest(
        fmt::format("the action must be one of: {}", fmt::join(console_actions, ", ")));
  const auto account = exchange.query.text("account");
  const auto region = exchange.query.text("region");
  if (account && !queue::is_account_id(*account))
    exchange.query.refuse("account", "must be twelve digits");
  if (region && (!is_valid_name(*region) || queue::is_hidden_region(*region)))
    exchange.query.refuse("region", "must be a name such as us-east-1");
  exchange.accept_group_token();
  const std::string group_token = read_group_token(exchange.query);
  exchange.query.refuse_unknown();
  refuse_query_parameters_in(exchange.http->request().body);
  log_gateway_action(exchange.session, {exchange.name, exchange.http->request().body,
                                        account.value_or(""), region.value_or("")});
  const auto run = [&hub = exchange.backend.hub, session = exchange.http, action = exchange.name,
                    account, region](error_code refusal) {
    if (!hub.queues) refusal = errc::shutting_down;
    if (refusal) return session->respond(failure(refusal));
    hub.queues->call({action, session->request().body, account.value_or(""), region.value_or(""),
                      action_timeout},
                     [session](unsigned status, std::string body) {
                       session->respond(Response{status, "application/json",
                                                 body.empty() ? "{}" : std::move(body)});
                     });
  };
  // The topic will publish with the daemon's rights, which an HTTP client does not have.
  const auto group = subscribed_group(exchange.name, exchange.http->request().body);
  if (group) exchange.session.permissions().require(Rights::publish, *group);
  group ? exchange.session.check_sender(*group, group_token, run) : run({});
}

}  // namespace canopy::clients::web
