#include "storage/topic/handlers/operations.hpp"

#include <fmt/format.h>

#include "base/text/excerpt.hpp"
#include "storage/topic/handlers/access.hpp"
#include "storage/topic/handlers/endpoints.hpp"

namespace canopy::topic {

namespace {

void require_operator(const Context& context, const Request& request) {
  const queue::Caller& caller = request.caller;
  const std::string& account = context.config.operator_account;
  if (caller.local || (caller.account == account && caller.principal == account)) return;
  throw not_authorized(caller, request.action, TopicName{request.region, account, "*"}.arn());
}

}  // namespace

json::object get_topic_stats(ActiveTopic& topic, const Request& request) {
  constexpr std::size_t error_bytes_max = 1000;
  json::object stats{
      {"subscriptions", topic.subscriptions().count(Subscription::State::confirmed)},
      {"pending_subscriptions", topic.subscriptions().count(Subscription::State::pending)},
      {"jobs", topic.fan_out.jobs()},
      {"backlog", topic.outboxes.backlog_size()}};
  for (std::size_t i = 0; i < count_names.size(); ++i) stats[count_names[i]] = topic.counts()[i];
  // Other callers may lack the right to list the endpoints.
  if (const auto& failure = topic.last_failure(); failure && request.caller.local) {
    stats["last_error"] = printable_excerpt(
        fmt::format("{}: {}", without_password(failure->endpoint), failure->reason),
        error_bytes_max);
    stats["last_error_at_ms"] = failure->time;
  }
  return stats;
}

json::object open_bridge_inbox(ActiveTopic& topic, const Request& request) {
  if (!request.caller.local) throw not_authorized(request.caller, request.action, topic.arn);
  Definition definition = topic.definition();
  definition.bridged = true;
  topic.store(std::move(definition));
  topic.inbox.start();
  return {};
}

json::object get_signing_key(ActiveTopic& holder, const Request& request) {
  if (!request.caller.local) throw not_authorized(request.caller, request.action, holder.arn);
  if (holder.signing_key.empty()) {
    holder.signing_key = SigningKey::generate(holder.host.now());
    holder.journal.put(record_key(Table::signing_key), holder.signing_key);
  }
  return {{"Key", holder.signing_key}};
}

json::object get_certificate(ActiveTopic& holder, const Request& request) {
  const std::string_view certificate = certificate_in(holder.signing_key);
  if (certificate.empty() || request.parameters().text("Path") != path_of_certificate(certificate))
    throw not_found("Certificate");
  return {{"Certificate", certificate}};
}

json::object get_worker_stats(Context& context, const Registry& registry, const Request& request) {
  constexpr std::size_t workers_max = 100'000;
  require_operator(context, request);
  std::uint64_t topics = 0;
  std::uint64_t jobs = 0;
  std::uint64_t backlog = 0;
  std::uint64_t delivered = 0;
  registry.for_each({}, [&](const ActiveTopic& topic) {
    ++topics;
    jobs += topic.fan_out.jobs();
    backlog += topic.outboxes.backlog_size();
    delivered += topic.counts()[static_cast<std::size_t>(Count::delivered)];
    return true;
  });
  const std::string gateway = context.host.base_url();
  Page page(request, workers_max);
  page.add(fmt::format("{} {}", gateway, context.random.next()),
           {{"Gateway", gateway},
            {"Active", !context.rounds.paused()},
            {"Topics", topics},
            {"Jobs", jobs},
            {"Backlog", backlog},
            {"Delivered", delivered},
            {"HttpRequests", context.http_requests.used()}});
  return page.response("Workers");
}

json::object manage_service(Context& context, const Registry& registry, const Request& request) {
  require_operator(context, request);
  const std::string task = request.parameters().required("Task");
  if (task == "StartWorker" || task == "StopWorker") {
    for (Slots* slots : context.all_slots()) slots->set_paused(task == "StopWorker");
    if (task == "StopWorker") context.host.warn("ManageService has stopped all deliveries");
  } else if (task == "ClearCache") {
    registry.for_each({}, [](ActiveTopic& topic) {
      topic.outboxes.resume();
      return true;
    });
  } else if (task != "ClearAPIStats") {  // the gateway that took the request does that
    throw invalid("Task Reason: must be StartWorker, StopWorker, ClearCache or ClearAPIStats");
  }
  return {{"Task", task}};
}

}  // namespace canopy::topic
