// A topic's definition and subscriptions in memory. store() and erase() also write to the journal,
// and the caller commits.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "storage/queue/api/activity.hpp"
#include "storage/queue/policy/policy.hpp"
#include "storage/topic/state/context.hpp"
#include "storage/topic/state/journal.hpp"
#include "storage/topic/state/records.hpp"
#include "storage/topic/state/share.hpp"
#include "storage/topic/state/subscription_table.hpp"

namespace canopy::topic {

// Knows the condition keys of SNS.
std::optional<queue::Policy> parse_topic_policy(std::string_view text);

class Topic {
 public:
  Topic(Context& shared, TopicName topic_name, Task on_failure);

  // False if the hidden queue holds no definition.
  bool exists() const noexcept { return existence_.has_value(); }
  const Definition& definition() const noexcept { return definition_; }
  std::string attribute(const std::string& key, std::string_view fallback = {}) const {
    return value_or(definition_.attributes, key, fallback);
  }
  const std::optional<queue::Policy>& policy() const noexcept { return policy_; }
  // Of a message with its attributes, and of a whole batch.
  std::size_t message_bytes_max() const;
  DeliveryPolicy delivery_policy(const Subscription& subscription) const;
  const SubscriptionTable& subscriptions() const noexcept { return subscriptions_; }

  void restore(Definition definition);
  const Subscription& restore(Subscription subscription);
  void store(Definition definition);
  const Subscription& store(Subscription subscription);
  void erase(std::uint64_t subscription);

  void count(Count what, std::uint64_t amount = 1);
  const auto& counts() const noexcept { return counts_; }

  // The latest failed delivery since the topic was loaded, whether or not it is retried.
  struct Failure {
    std::string endpoint;
    std::string reason;
    queue::Millis time = 0;
  };
  void note_failure(const Subscription& subscription, const std::string& reason);
  void count_delivered(const Subscription& subscription, std::uint64_t amount);
  // Null unless a delivery to it has failed, and none has succeeded since.
  const Failure* failure_of(const Subscription& subscription) const;
  // Counts a message that may not enter `place`. It is lost unless it has been there already.
  void count_stopped(std::string_view trail, const std::string& place);
  const std::optional<Failure>& last_failure() const noexcept { return last_failure_; }

  Context& context;
  Host& host;
  const TopicLimits& limits;
  const TopicName name;
  const std::string arn;
  const bool fifo;
  Journal journal;
  queue::Activity activity;

 private:
  Definition definition_;
  std::optional<queue::Policy> policy_;
  DeliveryPolicy delivery_policy_;
  SubscriptionTable subscriptions_;
  std::optional<Share> existence_;
  std::optional<Share> filter_policies_;
  std::array<std::uint64_t, count_names.size()> counts_{};
  std::optional<Failure> last_failure_;
  std::map<std::uint64_t, Failure> failing_;  // by the subscription's number
};

}  // namespace canopy::topic
