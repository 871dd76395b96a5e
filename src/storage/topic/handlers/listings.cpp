#include "storage/topic/handlers/listings.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "base/text/excerpt.hpp"
#include "storage/topic/handlers/endpoints.hpp"

namespace canopy::topic {

namespace {

// A subscription's key is its topic's ARN, a space and its number. An empty `owner` means anyone.
void add_subscriptions(Page& page, const Topic& topic, const Request& request,
                       std::string_view owner) {
  constexpr std::size_t error_bytes_max = 300;
  const bool shows_errors = request.caller.local && request.parameters().flag("ShowErrors");
  std::uint64_t after = 0;
  if (const std::string& key = page.after(); key.starts_with(topic.arn + ' '))
    std::from_chars(key.data() + topic.arn.size() + 1, key.data() + key.size(), after, 16);
  const auto& all = topic.subscriptions().all();
  for (auto next = all.upper_bound(after); next != all.end() && !page.full(); ++next) {
    const Subscription& subscription = next->second;
    if (subscription.state == Subscription::State::deactivated) continue;
    if (!owner.empty() && subscription.owner != owner) continue;
    const bool is_pending = subscription.state == Subscription::State::pending;
    json::object item{{"SubscriptionArn", is_pending ? "PendingConfirmation" : subscription.arn},
                      {"Owner", subscription.owner},
                      {"Protocol", subscription.protocol},
                      {"Endpoint", without_password(subscription.endpoint)},
                      {"TopicArn", topic.arn}};
    if (is_pending && request.caller.local) item["PendingArn"] = subscription.arn;
    if (const auto* failure = topic.failure_of(subscription); failure && shows_errors)
      item["LastError"] = printable_excerpt(failure->reason, error_bytes_max);
    page.add(fmt::format("{} {:016x}", topic.arn, subscription.number), std::move(item));
  }
}

}  // namespace

json::object list_topics(Context& context, const Registry& registry, const Request& request) {
  Page page(request, context.config.limits.page_size);
  const std::string prefix = TopicName{request.region, request.caller.account, ""}.arn();
  registry.for_each(std::max(prefix, page.after() + '\0'), [&](const ActiveTopic& topic) {
    if (!topic.arn.starts_with(prefix)) return false;
    page.add(topic.arn, {{"TopicArn", topic.arn}});
    return !page.full();
  });
  return page.response("Topics");
}

json::object list_subscriptions(Context& context, const Registry& registry,
                                const Request& request) {
  Page page(request, context.config.limits.page_size);
  registry.for_each(page.after().substr(0, page.after().find(' ')), [&](const ActiveTopic& topic) {
    if (topic.name.region == request.region)
      add_subscriptions(page, topic, request, request.caller.account);
    return !page.full();
  });
  return page.response("Subscriptions");
}

json::object list_subscriptions_by_topic(ActiveTopic& topic, const Request& request) {
  Page page(request, topic.limits.page_size);
  add_subscriptions(page, topic, request, {});
  return page.response("Subscriptions");
}

}  // namespace canopy::topic
