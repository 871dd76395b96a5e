// What makes a message acceptable, whatever queue it goes to: its body, its
// attributes, its ids. The errors are Amazon's. Plain functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "storage/queue/api/actions.hpp"
#include "storage/queue/api/limits.hpp"

namespace canopy::queue {

// A queue takes more from a topic or a bridge than from a client.
enum class Sender : std::uint8_t { client, topic, dead_letters /* of a topic */, bridge };

// As the limit on messages counts: body, and names, types and values of attributes.
std::size_t size_of(const SendEntry& entry) noexcept;

// The same without the attributes and the encoding that a bridge has added.
std::size_t published_size_of(const SendEntry& entry);

// Whether it has only the characters of XML 1.0, which every message has to be
// able to travel in.
bool is_message_text(std::string_view text);

std::optional<Error> check_body(std::string_view body);
std::optional<Error> check_message_attributes(const MessageAttributes& attributes,
                                              const Limits& limits, Sender sender = Sender::client);
// Whether it has the type Number.Array and is a JSON array of numbers. Only topics accept these.
bool is_number_array(const MessageAttribute& attribute);
std::optional<Error> check_trace_header(std::string_view value, const Limits& limits);

// 1 to 128 letters, digits and punctuation, for the parameter of this name.
std::optional<Error> check_message_token(std::string_view parameter, std::string_view value,
                                         const Limits& limits);

// Letters, digits, hyphens and underscores, with ".fifo" behind those of FIFO
// queues.
bool is_queue_name(std::string_view name, bool fifo, const Limits& limits);

}  // namespace canopy::queue
