#include "storage/queue/format/multicast_entry.hpp"

#include <utility>

#include <fmt/format.h>

#include "base/crypto.hpp"
#include "base/text.hpp"
#include "storage/queue/api/bridged_message.hpp"
#include "storage/queue/validation/message_checks.hpp"

namespace canopy::queue {

namespace {

constexpr std::string_view own_prefix = "canopy.";

bool add_header(MessageAttributes& attributes, const std::string& key, const std::string& value,
                const Limits& limits) {
  if (key.starts_with(own_prefix)) return false;
  const bool text = is_message_text(value);
  MessageAttribute attribute{text ? "String" : "Binary", !text, value};
  if (check_message_attributes({{key, attribute}}, limits, Sender::bridge)) return false;
  return attributes.emplace(key, std::move(attribute)).second;
}

// Returns how many were left out.
std::uint64_t add_headers(MessageAttributes& attributes, const Multicast& multicast,
                          const Limits& limits) {
  std::uint64_t left_out = 0;
  std::size_t room = limits.attributes_max;
  for (const auto& [key, value] : multicast.headers) {
    if (is_bridge_attribute(key))  // those of an earlier bridge are replaced, and not lost
      add_header(attributes, key, value, limits);
    else if (room != 0 && add_header(attributes, key, value, limits))
      --room;
    else
      ++left_out;
  }
  return left_out;
}

// Empty if the message has no key.
std::string message_group_of(const MessageAttributes& attributes, const Limits& limits) {
  const auto found = attributes.find(std::string(key_header));
  if (found == attributes.end()) return {};
  const std::string& key = found->second.value;
  return check_message_token("MessageGroupId", key, limits) ? to_hex(view_of(sha256(key))) : key;
}

}  // namespace

MessageAttributes attributes_of(const MulticastId& id, std::string_view shown_group) {
  return {{"canopy.group", {"String", false, std::string(shown_group)}},
          {"canopy.publisher", {"String", false, id.publisher.to_hex()}},
          {"canopy.incarnation", {"Number", false, std::to_string(id.incarnation)}},
          {"canopy.sequence", {"Number", false, std::to_string(id.sequence)}}};
}

MulticastEntry entry_of(Multicast multicast, std::string_view shown_group, bool fifo, bool by_key,
                        const Limits& limits) {
  MulticastEntry made;
  SendEntry& entry = made.entry;
  entry.attributes = attributes_of(
      multicast.id, multicast.shown_group.empty() ? shown_group : multicast.shown_group);
  if (multicast.position != 0)
    entry.attributes[position_attribute] = {"Number", false, std::to_string(multicast.position)};
  made.headers_left_out = add_headers(entry.attributes, multicast, limits);
  made.encoded = multicast.body.view().empty() || !is_message_text(multicast.body.view());
  if (made.encoded) {
    entry.attributes[encoding_attribute] = {"String", false, "base64"};
    entry.body = Buffer::copy_of(encode_payload(multicast.body.view()));
  } else {
    entry.body = std::move(multicast.body);
  }
  const std::string group = by_key ? message_group_of(entry.attributes, limits) : "";
  if (!group.empty()) entry.attributes[message_group_attribute] = {"String", false, group};
  if (!group.empty()) entry.group_id = group;
  if (fifo) {
    const std::string publisher = multicast.id.publisher.to_hex();
    if (group.empty()) entry.group_id = publisher;
    entry.deduplication_id =
        fmt::format("{}-{}-{}", publisher, multicast.id.incarnation, multicast.id.sequence);
  }
  return made;
}

}  // namespace canopy::queue
