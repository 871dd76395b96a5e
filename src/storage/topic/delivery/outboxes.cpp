#include "storage/topic/delivery/outboxes.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "storage/topic/delivery/dead_letters.hpp"
#include "storage/topic/delivery/http_outbox.hpp"
#include "storage/topic/delivery/ordered_outbox.hpp"
#include "storage/topic/delivery/queue_delivery.hpp"

namespace canopy::topic {

namespace {

std::uint64_t endpoint_outbox(const Subscription& subscription) { return 2 * subscription.number; }
std::uint64_t dead_letter_outbox(const Subscription& subscription) {
  return 2 * subscription.number + 1;
}

std::vector<queue::SendEntry> contents_of(std::vector<Delivery> deliveries) {
  std::vector<queue::SendEntry> entries;
  entries.reserve(deliveries.size());
  for (Delivery& delivery : deliveries) entries.push_back(std::move(delivery.content));
  return entries;
}

}  // namespace

Outbox& Outboxes::open(std::uint64_t id) {
  std::unique_ptr<Outbox>& outbox = outboxes_[id];
  if (outbox) return *outbox;
  const Subscription& subscription = topic_.subscriptions().all().at(id / 2);
  const bool dead_letters = id == dead_letter_outbox(subscription);
  const auto settle = [this, &subscription, dead_letters](const Delivery& delivery,
                                                          const Attempt& attempt) {
    if (attempt.verdict == Attempt::delivered)
      dead_letters ? topic_.count(Count::dead_lettered) : topic_.count_delivered(subscription, 1);
    else if (dead_letters)
      drop(subscription, delivery, "its dead-letter queue failed too: " + attempt.reason);
    else
      give_up(subscription, delivery, attempt.reason);
  };
  const auto sender = [this, &subscription, dead_letters](std::vector<Delivery> deliveries,
                                                          OnAttempts finish) {
    OnAttempts done =
        lifetime_.guard([this, number = subscription.number,
                         finish = std::move(finish)](const std::vector<Attempt>& attempts) {
          const auto retried = std::ranges::find(attempts, Attempt::retry, &Attempt::verdict);
          const Subscription* current = topic_.subscriptions().find(number);
          if (retried != attempts.end() && current != nullptr)
            topic_.note_failure(*current, retried->reason);
          finish(attempts);
        });
    if (dead_letters)
      send_dead_letters(subscription.number, std::move(deliveries), std::move(done));
    else
      send(subscription, std::move(deliveries), std::move(done));
  };
  if (subscription.is_http() && !dead_letters)
    outbox = std::make_unique<HttpOutbox>(topic_, id, subscription, settle);
  else
    outbox = std::make_unique<OrderedOutbox>(topic_, id, sender, settle);
  return *outbox;
}

void Outboxes::send(const Subscription& subscription, std::vector<Delivery> deliveries,
                    OnAttempts done) {
  if (subscription.target_queue)
    return send_to_queue(topic_, *subscription.target_queue, contents_of(std::move(deliveries)),
                         std::move(done), role_of(subscription));
  auto remember_mode = [this, number = subscription.number,
                        done = std::move(done)](const std::vector<Attempt>& attempts) {
    const Subscription* current = topic_.subscriptions().find(number);
    if (current != nullptr && !attempts.empty() &&
        attempts.back().is_durable == !current->feeds_log) {
      Subscription changed = *current;
      changed.feeds_log = !changed.feeds_log;
      topic_.store(std::move(changed));
      topic_.journal.commit();
    }
    done(attempts);
  };
  topic_.host.publish({subscription.endpoint, subscription.trusted, std::move(deliveries),
                       subscription.arn, subscription.feeds_log},
                      lifetime_.guard(std::move(remember_mode)));
}

void Outboxes::look_up_group(const Subscription& subscription) {
  send(subscription, {}, [](const std::vector<Attempt>&) {});
}

// Takes the subscription's number, because it may be deleted while the signing key is fetched.
void Outboxes::send_dead_letters(std::uint64_t number, std::vector<Delivery> deliveries,
                                 OnAttempts done) {
  const Subscription* subscription = topic_.subscriptions().find(number);
  if (subscription == nullptr || !subscription->dead_letter_queue)
    return done(std::vector<Attempt>(deliveries.size(),
                                     {Attempt::failed, "the RedrivePolicy was removed"}));
  Signer& signer = topic_.context.signer;
  for (Delivery& delivery : deliveries) {
    if (!needs_envelope(topic_, delivery)) continue;
    if (!topic_.fifo && signer.key() == nullptr)
      return signer.fetch(lifetime_.guard(
          [this, number, deliveries, done] { send_dead_letters(number, deliveries, done); }));
    try {
      put_in_envelope(topic_, *subscription, delivery);
    } catch (const std::runtime_error& error) {
      return done(std::vector<Attempt>(deliveries.size(), {Attempt::retry, error.what()}));
    }
  }
  send_to_queue(topic_, *subscription->dead_letter_queue, contents_of(std::move(deliveries)),
                std::move(done), QueueRole::dead_letters);
}

void Outboxes::resume() {
  for (const auto& [id, outbox] : outboxes_) outbox->resume();
}

void Outboxes::add(const Subscription& subscription, const Delivery& delivery) {
  open(endpoint_outbox(subscription)).add(delivery);
}

void Outboxes::give_up(const Subscription& subscription, Delivery delivery,
                       const std::string& reason) {
  // A token in the subscriber's own dead-letter queue would let it confirm any endpoint.
  if (!subscription.dead_letter_queue || delivery.type != MessageType::notification)
    return drop(subscription, delivery, reason);
  topic_.note_failure(subscription, reason);
  topic_.host.warn(fmt::format("message {} for {} goes to the dead-letter queue: {}",
                               delivery.message_id, subscription.arn, reason));
  delivery.time = topic_.host.now();
  open(dead_letter_outbox(subscription)).add(delivery);
}

void Outboxes::drop(const Subscription& subscription, const Delivery& delivery,
                    const std::string& reason) {
  topic_.count(Count::dropped);
  topic_.note_failure(subscription, reason);
  topic_.host.warn(
      fmt::format("dropped message {} for {}: {}", delivery.message_id, subscription.arn, reason));
}

bool Outboxes::holds_back(const Subscription& subscription) const {
  const auto found = outboxes_.find(endpoint_outbox(subscription));
  if (found == outboxes_.end()) return false;
  return topic_.fifo ? found->second->backlog().size() != 0 : found->second->failing();
}

void Outboxes::discard(const Subscription& subscription) {
  std::uint64_t waiting = 0;
  for (const std::uint64_t id : {endpoint_outbox(subscription), dead_letter_outbox(subscription)}) {
    const auto removed = outboxes_.extract(id);
    if (removed.empty()) continue;
    waiting += removed.mapped()->backlog().size();
    removed.mapped()->backlog().discard();
  }
  // Other subscriptions have only requests for confirmation.
  if (waiting == 0 || subscription.state != Subscription::State::confirmed) return;
  topic_.count(Count::discarded, waiting);
  topic_.host.warn(fmt::format("discarded {} undelivered messages, because {} has ended", waiting,
                               subscription.arn));
}

std::uint64_t Outboxes::backlog_size() const {
  std::uint64_t size = 0;
  for (const auto& [id, outbox] : outboxes_) size += outbox->backlog().size();
  return size;
}

}  // namespace canopy::topic
