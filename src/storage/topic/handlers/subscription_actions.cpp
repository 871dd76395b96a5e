#include "storage/topic/handlers/subscription_actions.hpp"

#include <charconv>

#include <fmt/format.h>

#include "base/crypto.hpp"
#include "base/uuid.hpp"
#include "storage/queue/api/json_members.hpp"
#include "storage/topic/delivery/queue_delivery.hpp"
#include "storage/topic/handlers/access.hpp"
#include "storage/topic/handlers/endpoints.hpp"

namespace canopy::topic {

namespace {

using enum Subscription::State;

void check_dead_letter_queue(const Topic& topic, const Subscription& subscription) {
  const auto& target = subscription.dead_letter_queue;
  if (!target) return;
  if (target->account != subscription.owner || target->region != topic.name.region)
    throw invalid(
        "RedrivePolicy: the dead-letter queue must be in the subscription's account and region");
  if (subscription.target_queue && is_fifo(*subscription.target_queue) && !is_fifo(*target))
    throw invalid(
        "RedrivePolicy: must use a FIFO queue as DLQ for a FIFO Subscription to a FIFO Topic.");
  if (!topic.fifo && is_fifo(*target))
    throw invalid("RedrivePolicy: a FIFO queue can not be the DLQ of a standard topic");
}

void change_attributes(const Topic& topic, Subscription& subscription, const TextMap& changes) {
  for (const auto& [name, value] : changes) {
    if (name == "ReplayPolicy") {
      if (queue::is_empty_policy(value)) continue;
      throw unsupported(name);
    }
    if (name != "RawMessageDelivery" && name != "FilterPolicy" && name != "FilterPolicyScope" &&
        name != "RedrivePolicy" && name != "DeliveryPolicy" && name != "SubscriptionRoleArn")
      throw invalid("AttributeName");
    if (name != "FilterPolicy" && value.size() > topic.limits.policy_bytes_max)
      throw invalid(name + " is too long");
    subscription.attributes[name] = value;
  }
  subscription.read_settings();
  check_dead_letter_queue(topic, subscription);
  if (const auto keys = null_filter_keys(value_or(changes, "FilterPolicy")); !keys.empty())
    topic.host.warn(
        fmt::format("in the FilterPolicy of {} on {}, a member that is null filters nothing: {}. "
                    "Write [null] to match null",
                    without_password(subscription.endpoint), topic.arn, fmt::join(keys, ", ")));
}

// `previous` is the subscription's stored version, if any.
void check_quotas(const Topic& topic, const Subscription& subscription,
                  const Subscription* previous) {
  const TopicLimits& limits = topic.limits;
  if (previous == nullptr && topic.subscriptions().all().size() >= limits.subscriptions_max)
    throw Rejection("SubscriptionLimitExceeded",
                    "The topic has reached its limit of subscriptions.", 403);
  if (!subscription.filter || (previous != nullptr && previous->filter)) return;
  if (topic.subscriptions().filter_policies() >= limits.filter_policies_max ||
      topic.context.usage_of(topic.name).filter_policies >= limits.account_filter_policies_max)
    throw Rejection("FilterPolicyLimitExceeded",
                    "The topic or account has reached its limit of filter policies.", 403);
}

bool needs_confirmation(const Subscription& subscription, const queue::Caller& caller) {
  if (subscription.target_queue) return subscription.target_queue->account != caller.account;
  return subscription.is_http() || subscription.protocol.starts_with("email");
}

void activate(Topic& topic, Subscription& subscription, bool authenticated) {
  subscription.state = confirmed;
  subscription.since = topic.journal.next_number();
  subscription.authenticated = authenticated;
}

std::string confirmation_text(const Topic& topic, const Subscription& subscription) {
  constexpr std::string_view visit = "visit the SubscribeURL included in this message.";
  if (subscription.state == pending)
    return fmt::format(
        "You have chosen to subscribe to the topic {}.\nTo confirm the subscription, {}", topic.arn,
        visit);
  return fmt::format(
      "You have chosen to deactivate subscription {}.\nTo cancel this operation and restore the "
      "subscription, {}",
      subscription.arn, visit);
}

// Stores the subscription and sends it a token, which is its number followed by a secret.
void request_confirmation(ActiveTopic& topic, Subscription subscription, const Request& request) {
  if (subscription.token_expiry <= topic.host.now()) {
    subscription.token = fmt::format("{:016x}", subscription.number);
    for (int i = 0; i < 4; ++i) subscription.token += fmt::format("{:016x}", topic.host.entropy());
  }
  subscription.token_expiry = topic.host.now() + topic.limits.token_lifetime.count() * second_ms;
  Message message;
  message.type = subscription.state == pending ? MessageType::subscription_confirmation
                                               : MessageType::unsubscribe_confirmation;
  message.content.body = Buffer::copy_of(confirmation_text(topic, subscription));
  message.base_url = request.base_url;
  message.recipient = subscription.number;
  message.token = subscription.token;
  if (topic.fifo)
    message.content.group_id = message.content.deduplication_id =
        fmt::format("{:x}", topic.host.entropy());
  topic.store(std::move(subscription));
  topic.fan_out.add(message);
  topic.fan_out.commit();
}

const Subscription& holder_of_token(const Topic& topic, const std::string& token) {
  constexpr std::size_t number_digits = 16;
  if (token.size() < number_digits) throw invalid("Token");
  std::uint64_t number = 0;
  std::from_chars(token.data(), token.data() + number_digits, number, 16);
  const Subscription* holder = topic.subscriptions().find(number);
  // Comparing hashes keeps the time of the comparison from revealing the token.
  if (holder == nullptr || sha256(holder->token) != sha256(token) ||
      holder->token_expiry <= topic.host.now())
    throw invalid("Token");
  return *holder;
}

// A subscription is managed by its owner and by the topic's owner.
void authorize_management(const Topic& topic, const Subscription& subscription,
                          const Request& request) {
  const std::string& account = request.caller.account;
  if (account != subscription.owner || account == topic.name.account) authorize(topic, request);
}

const Subscription* addressed_subscription(const Topic& topic, const Request& request) {
  return topic.subscriptions().find_by_arn(request.parameters().text("SubscriptionArn"));
}

const Subscription& managed_subscription(const Topic& topic, const Request& request) {
  const Subscription* subscription = addressed_subscription(topic, request);
  if (subscription == nullptr || subscription->state == deactivated)
    throw not_found("Subscription");
  authorize_management(topic, *subscription, request);
  return *subscription;
}

// The subscription that a Subscribe request asks for. Its number is 0 if it is new.
Subscription requested_subscription(const Topic& topic, const Request& request) {
  const Parameters parameters = request.parameters();
  Subscription wanted;
  wanted.protocol = parameters.required("Protocol");
  wanted.endpoint = parameters.text("Endpoint");
  wanted.owner = request.caller.account;
  wanted.principal = principal_of(request.caller, topic.arn);
  check_endpoint(wanted.protocol, wanted.endpoint, topic.fifo);
  const std::string& protocol = wanted.protocol;
  if (protocol != "sqs" && protocol != "canopy" && !protocol.starts_with("http") &&
      !topic.context.config.queue_limits.accepts_inert_settings)
    throw invalid("Protocol Reason: Canopy delivers only to sqs, http, https and canopy");
  const Subscription* previous = topic.subscriptions().find_by_endpoint(wanted);
  // A queue's owner replaces what another account has left pending.
  const bool repeats =
      previous != nullptr &&
      (previous->state == confirmed ||
       (previous->state == pending && needs_confirmation(*previous, request.caller)));
  if (repeats) {
    // The ARN in the response would let any account unsubscribe.
    if (wanted.owner != previous->owner && wanted.owner != topic.name.account)
      throw not_authorized(request.caller, request.action, topic.arn);
    wanted = *previous;
  }
  wanted.trusted |= request.caller.local;
  const TextMap attributes = parameters.text_map("Attributes");
  within_attributes([&] { change_attributes(topic, wanted, attributes); });
  if (repeats && !request.declares())
    for (const auto& [name, value] : attributes)
      if (!same_attribute(value_or(wanted.attributes, name), value_or(previous->attributes, name)))
        throw invalid("Attributes Reason: Subscription already exists with different attributes");
  check_quotas(topic, wanted, previous);
  return wanted;
}

}  // namespace

json::object subscribe(ActiveTopic& topic, const Request& request) {
  const bool wants_arn = request.parameters().flag("ReturnSubscriptionArn");
  Subscription subscription = requested_subscription(topic, request);
  if (subscription.number == 0) {
    if (const Subscription* replaced = topic.subscriptions().find_by_endpoint(subscription))
      topic.remove_subscription(*replaced);
    subscription.number = topic.journal.next_number();
    const std::uint64_t high = topic.host.entropy();
    subscription.arn =
        topic.arn + ':' + Uuid::from_random_bits(high, topic.host.entropy()).to_string();
    if (!needs_confirmation(subscription, request.caller)) activate(topic, subscription, true);
  }
  if (subscription.is_group()) topic.outboxes.look_up_group(subscription);
  if (subscription.state == confirmed) return {{"SubscriptionArn", topic.store(subscription).arn}};
  request_confirmation(topic, subscription, request);
  return {{"SubscriptionArn", wants_arn ? subscription.arn : "pending confirmation"}};
}

json::object confirm_subscription(ActiveTopic& topic, const Request& request) {
  Subscription subscription = holder_of_token(topic, request.parameters().required("Token"));
  const bool is_signed = !request.caller.account.empty();
  if (request.parameters().flag("AuthenticateOnUnsubscribe")) {
    if (!is_signed) throw not_authorized(request.caller, request.action, topic.arn);
    subscription.authenticate_on_unsubscribe = subscription.authenticated = true;
  }
  if (subscription.state != confirmed) activate(topic, subscription, is_signed);
  return {{"SubscriptionArn", topic.store(std::move(subscription)).arn}};
}

json::object unsubscribe(ActiveTopic& topic, const Request& request) {
  const Subscription* subscription = addressed_subscription(topic, request);
  if (subscription == nullptr) return {};
  const bool by_link = request.caller.account.empty();
  if (!by_link || subscription->authenticate_on_unsubscribe)
    authorize_management(topic, *subscription, request);
  if (!by_link || !subscription->is_http() || subscription->state == pending) {
    topic.remove_subscription(*subscription);
  } else if (subscription->state == confirmed) {
    topic.outboxes.discard(*subscription);
    Subscription ended = *subscription;
    ended.state = deactivated;
    ended.token_expiry = 0;
    request_confirmation(topic, std::move(ended), request);
  }
  return {};
}

json::object get_subscription_attributes(ActiveTopic& topic, const Request& request) {
  const Subscription& subscription = managed_subscription(topic, request);
  TextMap shown = subscription.attributes;
  if (!subscription.filter) shown.erase("FilterPolicyScope");
  shown.insert({{"SubscriptionArn", subscription.arn},
                {"TopicArn", topic.arn},
                {"Owner", subscription.owner},
                {"Protocol", subscription.protocol},
                {"Endpoint", without_password(subscription.endpoint)},
                {"SubscriptionPrincipal", subscription.principal},
                {"PendingConfirmation", subscription.state == pending ? "true" : "false"},
                {"ConfirmationWasAuthenticated", subscription.authenticated ? "true" : "false"}});
  if (subscription.is_http())
    shown["EffectiveDeliveryPolicy"] = topic.delivery_policy(subscription).subscription_json();
  return {{"Attributes", to_json(shown)}};
}

json::object set_subscription_attributes(ActiveTopic& topic, const Request& request) {
  const Subscription& previous = managed_subscription(topic, request);
  const Parameters parameters = request.parameters();
  Subscription changed = previous;
  change_attributes(topic, changed,
                    {{parameters.required("AttributeName"), parameters.text("AttributeValue")}});
  check_quotas(topic, changed, &previous);
  topic.store(std::move(changed));
  return {};
}

}  // namespace canopy::topic
