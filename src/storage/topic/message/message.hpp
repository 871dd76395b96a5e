// A published message, and its copy for one subscriber. Both are stored: append new fields.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "storage/queue/api/actions.hpp"
#include "storage/queue/api/limits.hpp"

namespace canopy::topic {

// The values are stored.
enum class MessageType : std::uint8_t {
  notification,
  subscription_confirmation,
  unsubscribe_confirmation
};

inline std::string_view type_name(MessageType type) {
  if (type == MessageType::notification) return "Notification";
  return type == MessageType::subscription_confirmation ? "SubscriptionConfirmation"
                                                        : "UnsubscribeConfirmation";
}

struct Message {
  MessageType type = MessageType::notification;
  std::uint64_t number = 0;  // from Journal::next_number()
  std::string id;
  queue::Millis time = 0;
  queue::SendEntry content;
  std::optional<std::string> subject;
  bool structured = false;  // the body is a JSON object with a text for each protocol
  std::string base_url;
  std::string trail;  // see trail.hpp
  // A confirmation goes to only one subscription.
  std::uint64_t recipient = 0;
  std::string token;
};

// What the raw form of a message leaves out of its envelope.
struct Publication {
  std::uint64_t number = 0;
  queue::Millis time = 0;
  std::optional<std::string> subject;
  std::string base_url;
};

struct Delivery {
  MessageType type = MessageType::notification;
  std::string message_id;
  queue::Millis time = 0;  // when it entered its backlog
  queue::SendEntry content;
  bool raw = false;
  std::string trail;
  std::int64_t failures = 0;
  // Of a raw delivery, unless release 8ee1399 has stored it.
  std::optional<Publication> publication = {};
};

// FIFO sequence numbers have 20 digits, so that they also sort as text.
inline std::string sequence_number(std::uint64_t number) {
  return std::to_string(10'000'000'000'000'000'000U + number);
}

}  // namespace canopy::topic
