#include "storage/topic/service.hpp"

#include <algorithm>
#include <numeric>

#include "storage/topic/delivery/queue_delivery.hpp"
#include "storage/topic/delivery/scanner.hpp"
#include "storage/topic/handlers/access.hpp"
#include "storage/topic/handlers/delivery_check.hpp"
#include "storage/topic/handlers/exchange.hpp"
#include "storage/topic/handlers/listings.hpp"
#include "storage/topic/handlers/operations.hpp"
#include "storage/topic/handlers/publishing.hpp"
#include "storage/topic/handlers/subscription_actions.hpp"
#include "storage/topic/handlers/topic_actions.hpp"

namespace canopy::topic {

namespace {

enum ActionFlag : unsigned {
  needs_space = 1,
  authorizes_itself = 2,
  // Messages that are already acknowledged are fanned out under the old settings.
  waits_for_jobs = 4,
  needs_no_definition = 8,
};

struct TopicAction {
  std::string_view name;
  json::object (*run)(ActiveTopic&, const Request&);  // null if the action responds later
  unsigned flags = 0;

  bool has(ActionFlag flag) const { return (flags & flag) != 0; }
};

constexpr auto topic_actions = std::to_array<TopicAction>({
    {"Publish", nullptr, needs_space},
    {"PublishBatch", nullptr, needs_space},
    {"DeleteTopic", nullptr},
    {"CreateTopic", create_topic, needs_no_definition},
    {"GetTopicAttributes", get_topic_attributes},
    {"SetTopicAttributes", set_topic_attributes, needs_space},
    {"AddPermission", add_permission, needs_space},
    {"RemovePermission", remove_permission},
    {"TagResource", tag_resource, needs_space},
    {"UntagResource", untag_resource},
    {"ListTagsForResource", list_tags},
    {"GetDataProtectionPolicy", get_data_protection_policy},
    {"PutDataProtectionPolicy", put_data_protection_policy, needs_space},
    {"Subscribe", subscribe, needs_space},
    {"ConfirmSubscription", confirm_subscription, authorizes_itself},
    {"Unsubscribe", unsubscribe, authorizes_itself | waits_for_jobs},
    {"GetSubscriptionAttributes", get_subscription_attributes, authorizes_itself},
    {"SetSubscriptionAttributes", set_subscription_attributes, authorizes_itself | waits_for_jobs},
    {"ListSubscriptionsByTopic", list_subscriptions_by_topic},
    {"GetTopicStats", get_topic_stats},
    {"OpenBridgeInbox", open_bridge_inbox, authorizes_itself},
    {"GetSigningKey", get_signing_key, authorizes_itself | needs_no_definition},
    {"GetCertificate", get_certificate, authorizes_itself | needs_no_definition},
});

struct PartitionAction {
  std::string_view name;
  json::object (*run)(Context&, const Registry&, const Request&);
};

constexpr auto partition_actions = std::to_array<PartitionAction>({
    {"ListTopics", list_topics},
    {"ListSubscriptions", list_subscriptions},
    {"GetWorkerStats", get_worker_stats},
    {"ManageService", manage_service},
});

template <class Action, std::size_t size>
const Action& find_action(const std::array<Action, size>& actions, const std::string& name) {
  const auto found = std::ranges::find(actions, std::string_view(name), &Action::name);
  if (found == actions.end()) throw Rejection("InvalidAction", "Unknown action " + name);
  return *found;
}

// A subscription is valid before its queue exists or admits the topic, as in AWS. The operator is
// warned of that. Other callers must not learn about queues that they cannot access.
void subscribe_and_check(ActiveTopic& topic, const std::shared_ptr<Exchange>& exchange) {
  const json::object response = subscribe(topic, exchange->request);
  const Subscription* made =
      topic.subscriptions().find_by_arn(std::string(response.at("SubscriptionArn").as_string()));
  if (made == nullptr || !made->target_queue) return exchange->respond(response);
  topic.journal.confirm([&topic, target = *made->target_queue, exchange, response] {
    check_queue(topic, target, [exchange, checked = response](const std::string& problem) mutable {
      if (!problem.empty())
        checked["Warning"] = "messages will not be delivered, because " + problem;
      exchange->finish(encode_response(checked));
    });
  });
}

void run_action(const TopicAction& action, ActiveTopic& topic, Registry& registry,
                const std::shared_ptr<Exchange>& exchange) {
  const Request& request = exchange->request;
  if (!action.has(authorizes_itself)) authorize(topic, request);
  // A daemon with a full disk must still be able to start with its declared topics.

  if (action.has(needs_space) && !request.declares())
    if (const std::string problem = topic.host.storage_problem(); !problem.empty())
      throw unavailable(problem);
  if (action.name == "DeleteTopic")
    return registry.remove(topic, [exchange] { exchange->finish(encode_response({})); });
  if (action.run == nullptr)
    return publish(topic, request,
                   [exchange](const json::object& response) { exchange->respond(response); });
  if (action.run == subscribe && request.caller.local) return subscribe_and_check(topic, exchange);
  if (!action.has(waits_for_jobs)) return exchange->respond(action.run(topic, request));
  topic.fan_out.after_current_jobs([&action, &topic, exchange] {
    exchange->attempt([&] { exchange->respond(action.run(topic, exchange->request)); });
  });
}

}  // namespace

Service::Service(Host& host, Config config)
    : context_(host, std::move(config)),
      registry_(std::make_unique<Registry>(context_)),
      scanner_(std::make_unique<Scanner>(host, *registry_)) {}

Service::~Service() = default;

bool Service::stop_deliveries() {
  std::size_t running = 0;
  for (Slots* slots : context_.all_slots()) {
    slots->set_paused(true);
    running += slots->used();
  }
  return running == 0;
}

void Service::add_traffic(std::vector<TopicTraffic>& all) {
  const queue::Millis now = context_.host.now();
  registry_->for_each({}, [&](ActiveTopic& topic) {
    const auto& counts = topic.counts();
    const std::uint64_t events = std::accumulate(counts.begin(), counts.end(), std::uint64_t{0});
    all.push_back({topic.name, counts, topic.activity.update(events, now)});
    return true;
  });
}

void Service::call(queue::Caller caller, const queue::ExtensionCall& call, OnOutcome done) {
  const auto exchange = std::make_shared<Exchange>(std::move(done));
  exchange->attempt([&] {
    exchange->request = decode_request(std::move(caller), call);
    if (exchange->request.caller.local && exchange->request.action == delivery_check_action)
      check_deliveries(*registry_, exchange);
    else if (call.queue.name.empty())
      call_partition(exchange);
    else
      call_topic(exchange, false);
  });
}

void Service::call_partition(const ExchangePtr& exchange) {
  const PartitionAction& action = find_action(partition_actions, exchange->request.action);
  scanner_->refresh([this, &action, exchange](const queue::Outcome& scanned) {
    if (!scanned) return exchange->finish(scanned);
    exchange->attempt(
        [&] { exchange->respond(action.run(context_, *registry_, exchange->request)); });
  });
}

void Service::call_topic(const ExchangePtr& exchange, bool create) {
  const TopicAction& action = find_action(topic_actions, exchange->request.action);
  registry_->open(exchange->request.topic, create,
                  [this, &action, exchange](const Registry::Opened& opened) {
                    if (!opened) return exchange->finish(opened.error());
                    ActiveTopic* topic = *opened;
                    if (topic != nullptr) exchange->attach(topic->journal);
                    exchange->attempt([&] {
                      if (topic != nullptr && (topic->exists() || action.has(needs_no_definition)))
                        run_action(action, *topic, *registry_, exchange);
                      else
                        handle_missing_topic(exchange);
                    });
                  });
}

void Service::handle_missing_topic(const ExchangePtr& exchange) {
  const Request& request = exchange->request;
  const std::string& action = request.action;
  if (action == "CreateTopic") {
    read_definition(request, context_.config);
    check_topic_quota(context_, request.topic);
  }
  if (action == "CreateTopic" || action == "GetSigningKey") return call_topic(exchange, true);
  exchange->finish(queue::Error{queue::ErrorCode::queue_does_not_exist, "Topic does not exist"});
}

}  // namespace canopy::topic
