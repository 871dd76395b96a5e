// A subscription: what is stored, and the settings that follow from its attributes. Plain values.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "storage/topic/policy/delivery_policy.hpp"
#include "storage/topic/policy/filter_policy.hpp"

namespace canopy::topic {

struct SubscriptionRecord {
  // The values are stored. A deactivated subscription was ended by its link, and can be restored.
  enum class State : std::uint8_t { pending, confirmed, deactivated };

  std::uint64_t number = 0;
  std::string arn;
  std::string owner;
  std::string principal;
  std::string protocol;
  std::string endpoint;
  TextMap attributes;
  State state = State::pending;
  std::uint64_t since = 0;  // it gets only messages with higher numbers
  std::string token;
  Millis token_expiry = 0;
  bool authenticated = false;  // the confirmation was signed
  bool authenticate_on_unsubscribe = false;
  bool trusted = false;    // the operator created it
  bool feeds_log = false;  // its group was durable when it was last seen
};

struct Subscription : SubscriptionRecord {
  // Set by read_settings().
  bool raw = false;
  std::shared_ptr<const FilterPolicy> filter;
  std::optional<queue::QueueName> target_queue;
  std::optional<queue::QueueName> dead_letter_queue;

  // Validates and normalizes the attributes. Throws Rejection.
  void read_settings();

  bool is_http() const { return protocol == "http" || protocol == "https"; }
  bool is_group() const { return protocol == "canopy"; }
};

}  // namespace canopy::topic
