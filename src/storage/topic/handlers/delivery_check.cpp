#include "storage/topic/handlers/delivery_check.hpp"

#include <fmt/format.h>

#include "base/text/excerpt.hpp"
#include "storage/topic/delivery/queue_delivery.hpp"
#include "storage/topic/handlers/endpoints.hpp"

namespace canopy::topic {
namespace {

class DeliveryCheck : public std::enable_shared_from_this<DeliveryCheck> {
 public:
  explicit DeliveryCheck(std::shared_ptr<Exchange> exchange) : exchange_(std::move(exchange)) {}

  void add(const ActiveTopic& topic) {
    const auto& failure = topic.last_failure();
    bool is_failing = failure && (topic.outboxes.backlog_size() != 0 ||
                                  topic.host.now() - failure->time < failure_memory);
    for (const auto& [number, subscription] : topic.subscriptions().all()) {
      if (subscription.state != Subscription::State::confirmed) continue;
      ask(topic, subscription.target_queue, subscriptions_, "cannot deliver");
      ask(topic, subscription.dead_letter_queue, dead_letter_queues_, "cannot keep dead letters");
      if (!is_failing || subscription.endpoint != failure->endpoint) continue;
      is_failing = false;
      note(subscriptions_,
           fmt::format("a delivery from the topic {} to {} has failed: {}", topic.arn,
                       without_password(failure->endpoint), failure->reason));
    }
  }

  void finish_if_complete() {
    if (pending_ != 0) return;
    exchange_->finish(encode_response({{"Subscriptions", subscriptions_},
                                       {"DeadLetterQueues", dead_letter_queues_},
                                       {"Complete", complete_}}));
  }

 private:
  static constexpr std::size_t queues_max = 256;
  static constexpr std::size_t problems_max = 16;
  static constexpr std::size_t problem_bytes_max = 1'000;
  static constexpr Millis failure_memory = 60'000;

  static void note(json::array& problems, const std::string& text) {
    if (problems.size() < problems_max)
      problems.emplace_back(printable_excerpt(text, problem_bytes_max));
  }

  // The host never answers within the call, so all questions are asked before the first answer.
  void ask(const Topic& topic, const std::optional<queue::QueueName>& target, json::array& problems,
           const char* effect) {
    if (!target) return;
    complete_ = pending_ < queues_max;
    if (!complete_) return;
    ++pending_;
    check_queue(topic, *target,
                [self = shared_from_this(), &problems, effect,
                 arn = topic.arn](const std::string& problem) {
                  if (!problem.empty())
                    note(problems, fmt::format("a subscription of the topic {} {}, because {}", arn,
                                               effect, problem));
                  --self->pending_;
                  self->finish_if_complete();
                });
  }

  const std::shared_ptr<Exchange> exchange_;
  json::array subscriptions_;
  json::array dead_letter_queues_;
  std::size_t pending_ = 0;
  bool complete_ = true;
};

}  // namespace

void check_deliveries(const Registry& registry, const std::shared_ptr<Exchange>& exchange) {
  const auto check = std::make_shared<DeliveryCheck>(exchange);
  registry.for_each({}, [&](const ActiveTopic& topic) {
    check->add(topic);
    return true;
  });
  check->finish_if_complete();
}

}  // namespace canopy::topic
