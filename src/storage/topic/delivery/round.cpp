#include "storage/topic/delivery/round.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "storage/queue/validation/message_checks.hpp"
#include "storage/topic/delivery/queue_delivery.hpp"
#include "storage/topic/message/trail.hpp"

namespace canopy::topic {

namespace {

constexpr std::size_t concurrent_jobs_max = 4;
constexpr std::size_t large_topic_subscriptions = 1'000;
constexpr std::size_t job_copies_max = 512;
constexpr std::size_t large_topic_job_copies_max = 24;
constexpr std::size_t delivery_job_bytes_max = std::size_t{512} << 10;

bool is_raw(const Subscription& subscription, const Message& message) {
  return subscription.raw && message.type == MessageType::notification;
}

bool may_loop(const Topic& topic, const std::string& trail, const std::string& group) {
  return !trail.empty() && !may_enter(trail, topic.host.full_group_name(group));
}

}  // namespace

Round::Round(Topic& topic, Outboxes& outboxes, std::vector<Message> messages)
    : topic_(topic),
      outboxes_(outboxes),
      style_{topic.arn, topic.attribute("SignatureVersion", "1"), nullptr, topic.fifo} {
  notifications_.reserve(messages.size());
  for (Message& message : messages) {
    const bool confirms = message.type != MessageType::notification;
    has_confirmation_ |= confirms;
    next_subscription_ = std::min(next_subscription_, message.recipient);
    last_subscription_ =
        std::max(last_subscription_, confirms ? message.recipient : message.number);
    if (message.base_url.empty()) message.base_url = topic.host.base_url();
    notifications_.emplace_back(std::move(message));
  }
}

void Round::prepare() {
  const SubscriptionTable& subscriptions = topic_.subscriptions();
  // With filters, a message may need no signature at all.
  if (lacks_key() || !subscriptions.wants_envelopes() || subscriptions.filter_policies() != 0)
    return;
  or_fail([this] {
    for (Notification& notification : notifications_) notification.envelope("sqs", {}, style_);
  });
}

void Round::run(Task done) {
  done_ = std::move(done);
  advance();
}

bool Round::lacks_key() {
  style_.key = topic_.context.signer.key();
  return style_.key == nullptr &&
         (has_confirmation_ || (!topic_.fifo && topic_.subscriptions().wants_envelopes()));
}

// The messages stay stored if they cannot be signed, and are tried again with the reloaded topic.
void Round::or_fail(const Task& step) {
  try {
    step();
  } catch (const std::runtime_error& error) {
    topic_.journal.fail({queue::ErrorCode::internal_failure, error.what()});
  }
}

void Round::advance() {
  if (lacks_key()) return topic_.context.signer.fetch(lifetime_.guard([this] { advance(); }));
  // A large topic's round takes long, so it leaves more of the storage thread to other clients.
  const bool is_large = topic_.subscriptions().all().size() > large_topic_subscriptions;
  while (running_jobs_ < (is_large ? 1 : concurrent_jobs_max) &&
         next_subscription_ <= last_subscription_)
    or_fail([this] { start_job(); });
  if (running_jobs_ == 0) std::exchange(done_, nullptr)();
}

void Round::start_job() {
  ++running_jobs_;
  const auto job = std::make_shared<Job>();
  const auto& all = topic_.subscriptions().all();
  const std::size_t copies =
      all.size() > large_topic_subscriptions ? large_topic_job_copies_max : job_copies_max;
  std::size_t room =
      std::clamp<std::size_t>(copies / notifications_.size(), 1, topic_.limits.job_subscribers_max);
  auto next = all.lower_bound(next_subscription_);
  for (; next != all.end() && room > 0 && job->bytes < delivery_job_bytes_max; ++next, --room) {
    const Subscription& subscription = next->second;
    Selection selection = select(subscription);
    if (selection.empty()) continue;
    if (subscription.target_queue && !outboxes_.holds_back(subscription)) {
      send(subscription, std::move(selection), job);
      continue;
    }
    job->stores = true;
    for (Notification* notification : selection) {
      const Delivery delivery = delivery_for(subscription, *notification);
      job->bytes += queue::size_of(delivery.content);
      outboxes_.add(subscription, delivery);
    }
  }
  next_subscription_ = next == all.end() ? UINT64_MAX : next->first;
  if (job->sends == 0) finish_job(*job);
}

void Round::finish_job(const Job& job) {
  const Task next = lifetime_.guard([this] {
    --running_jobs_;
    advance();
  });
  if (job.stores)
    topic_.journal.commit(next);
  else
    topic_.host.after(0, next);
}

Round::Selection Round::select(const Subscription& subscription) {
  Selection selection;
  selection.reserve(notifications_.size());
  for (Notification& notification : notifications_)
    if (accepts(subscription, notification)) selection.push_back(&notification);
  if (selection.empty() || subscription.target_queue || subscription.is_http() ||
      subscription.is_group())
    return selection;
  topic_.count(Count::unsupported, selection.size());
  topic_.note_failure(subscription, "Canopy does not deliver by " + subscription.protocol);
  topic_.host.warn(fmt::format("{} gets no messages: Canopy does not deliver by {}",
                               subscription.arn, subscription.protocol));
  return {};
}

bool Round::accepts(const Subscription& subscription, Notification& notification) {
  const Message& message = notification.message();
  if (message.type != MessageType::notification) return message.recipient == subscription.number;
  if (subscription.state != Subscription::State::confirmed || message.number < subscription.since)
    return false;
  if (subscription.filter && !notification.passes(*subscription.filter, subscription.protocol)) {
    topic_.count(Count::filtered);
    return false;
  }
  if (subscription.is_group() && may_loop(topic_, message.trail, subscription.endpoint)) {
    topic_.count_stopped(message.trail, topic_.host.full_group_name(subscription.endpoint));
    return false;
  }
  return true;
}

void Round::send(const Subscription& subscription, Selection selection, const JobPtr& job) {
  std::vector<queue::SendEntry> entries;
  entries.reserve(selection.size());
  for (Notification* notification : selection)
    job->bytes += queue::size_of(entries.emplace_back(content_for(subscription, *notification)));
  ++job->sends;
  auto on_sent = [this, number = subscription.number, selection = std::move(selection),
                  job](const std::vector<Attempt>& attempts) {
    const Subscription* current = topic_.subscriptions().find(number);
    if (current != nullptr) or_fail([&] { settle(*current, selection, attempts, *job); });
    if (--job->sends == 0) finish_job(*job);
  };
  send_to_queue(topic_, *subscription.target_queue, std::move(entries),
                lifetime_.guard(std::move(on_sent)), role_of(subscription));
}

void Round::settle(const Subscription& subscription, const Selection& selection,
                   const std::vector<Attempt>& attempts, Job& job) {
  topic_.count_delivered(subscription,
                         std::ranges::count(attempts, Attempt::delivered, &Attempt::verdict));
  for (std::size_t i = 0; i < attempts.size(); ++i) {
    if (attempts[i].verdict == Attempt::delivered) continue;
    job.stores = true;
    Delivery delivery = delivery_for(subscription, *selection[i]);
    if (attempts[i].verdict == Attempt::failed) {
      outboxes_.give_up(subscription, std::move(delivery), attempts[i].reason);
    } else {
      topic_.count(Count::retried);
      topic_.note_failure(subscription, attempts[i].reason);
      outboxes_.add(subscription, delivery);
    }
  }
}

queue::SendEntry Round::content_for(const Subscription& subscription, Notification& notification) {
  const queue::SendEntry& published = notification.message().content;
  queue::SendEntry entry;
  if (is_raw(subscription, notification.message())) {
    entry.body = notification.raw_body(subscription.protocol);
    entry.attributes = published.attributes;
  } else {
    entry.body = notification.envelope(subscription.protocol, subscription.arn, style_);
  }
  entry.trace_of_request = published.trace_of_request;
  entry.group_id = published.group_id;
  entry.deduplication_id = published.deduplication_id;
  return entry;
}

Delivery Round::delivery_for(const Subscription& subscription, Notification& notification) {
  const Message& message = notification.message();
  Delivery delivery{message.type,
                    message.id,
                    topic_.host.now(),
                    content_for(subscription, notification),
                    is_raw(subscription, message),
                    subscription.is_group() ? message.trail + trail_mark(topic_.arn) : ""};
  if (delivery.raw)
    delivery.publication = {message.number, message.time, message.subject, message.base_url};
  return delivery;
}

}  // namespace canopy::topic
