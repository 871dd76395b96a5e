// The records of one topic. A key is a table's letter followed by big-endian 64-bit numbers.
//
//   a                      the last number that was handed out
//   b                      the topic's definition
//   c subscription         a subscription
//   d backlog              the size of a backlog that is not empty
//   e                      the ids of the last bridged messages
//   f                      the signing key, in the one hidden queue that holds it
//   j message              a job: a message that waits for fan-out
//   r backlog due number   a delivery in a backlog
//   u period id            a deduplication id
//
// Values are packed by base/codec/archive.hpp, so their structs may only gain fields at the end.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "storage/topic/message/message.hpp"
#include "storage/topic/state/subscription.hpp"

namespace canopy::topic {

enum class Table : char {
  counter = 'a',
  definition = 'b',
  subscription = 'c',
  backlog_size = 'd',
  bridged_ids = 'e',
  signing_key = 'f',
  job = 'j',
  backlog = 'r',
  deduplication = 'u',
};

std::string record_key(Table table, std::initializer_list<std::uint64_t> numbers = {});
std::uint64_t key_number(std::string_view key, std::size_t index = 0);

struct Definition {
  TextMap attributes;  // only those that were set
  TextMap tags;
  std::string data_protection_policy;
  bool bridged = false;  // a bridge has fed the topic's hidden queue
};

// The first message with a deduplication id.
struct Original {
  std::string id;
  std::uint64_t number = 0;
  Millis time = 0;
};

// For std::uint64_t, Definition, SubscriptionRecord, Message, Delivery and Original.
template <class Value>
struct Codec {
  static std::string encode(const Value& value);
  // Throws std::runtime_error.
  static Value decode(std::string_view bytes);
};

template <class Value>
std::string encode(const Value& value) {
  return Codec<Value>::encode(value);
}

}  // namespace canopy::topic
