#include "clients/web/pubsub/commands.hpp"

#include <ranges>

#include <fmt/format.h>

#include <canopy/pattern.hpp>

#include "base/base64.hpp"
#include "base/number.hpp"
#include "base/options/option_value.hpp"
#include "base/text.hpp"
#include "clients/session/field_options.hpp"
#include "clients/web/pubsub/event_json.hpp"
#include "overlay/wire/content.hpp"
#include "overlay/wire/cursor.hpp"

namespace canopy::clients::web {
namespace {

constexpr std::size_t group_token_bytes_max = 4096;
constexpr std::uint64_t publish_timeout_ms_max = 60'000;
constexpr std::uint64_t reply_timeout_ms_max = 600'000;

Headers read_headers(Fields& fields) {
  Headers headers;
  json::value* given = fields.find("headers");
  if (!given) return headers;
  if (const json::object* object = given->if_object()) {
    for (const auto& header : *object) {
      const std::string key(header.key());
      if (!header.value().is_string()) fields.refuse("headers." + key, "must be a string");
      headers.emplace_back(key, std::string_view(header.value().get_string()));
    }
    return headers;
  }
  if (!given->is_array())
    fields.refuse("headers", "must be an object, or an array of objects with a key and a value");
  for (json::value& element : given->get_array()) {
    Fields header(std::move(element), fields.path_of(fmt::format("headers[{}]", headers.size())));
    headers.emplace_back(header.bytes("key", "key_base64").value_or(""),
                         header.bytes("value", "value_base64").value_or(""));
    header.refuse_unknown();
  }
  return headers;
}

std::chrono::milliseconds read_timeout(Fields& fields, std::uint64_t max) {
  return std::chrono::milliseconds(fields.number("timeout_ms", 1, max).value_or(0));
}

std::string read_publish_id(Fields& fields) {
  const auto id = fields.text("id");
  if (id && (id->empty() || id->size() > wire::publish_id_bytes_max))
    fields.refuse("id", fmt::format("must be 1 to {} bytes", wire::publish_id_bytes_max));
  return id.value_or("");
}

// CURSOR, or CURSOR.STREAM.N for a cursor that has gone on by N messages of that stream.
std::optional<std::string> read_cursor(std::string_view text) {
  const auto parts = text | std::views::split('.') | std::ranges::to<std::vector<std::string>>();
  if (parts.size() != 1 && parts.size() != 3) return std::nullopt;
  auto bytes = from_base64url(parts[0]);
  auto cursor = bytes ? wire::Cursor::decode(*bytes) : std::nullopt;
  if (!cursor) return std::nullopt;
  if (parts.size() == 1) return bytes;
  const auto stream = read_decimal<std::uint64_t>(parts[1]);
  const auto ahead = read_decimal<std::uint32_t>(parts[2]);
  if (!stream || !ahead) return std::nullopt;
  if (const auto index = cursor->index_in(*stream))
    cursor->note({*stream, *index + *ahead, cursor->current_at()});
  return cursor->encode();
}

}  // namespace

GroupName read_group_name(std::string_view text) {
  GroupName group = GroupName::parse(text);
  if (!is_valid_name(group.name) || (!group.creator.empty() && !is_valid_name(group.creator)))
    throw InvalidRequest(
        "the group name must be NAME or NAME@CREATOR, each 1 to 255 bytes of printable text");
  return group;
}

std::string read_group_token(Fields& fields) {
  std::string token = fields.text("group_token").value_or("");
  if (token.size() > group_token_bytes_max) fields.refuse("group_token", "exceeds 4096 bytes");
  return token;
}

Content checked_content(Headers headers, std::string_view payload, std::size_t payload_bytes_max,
                        std::string_view what) {
  if (payload.size() > payload_bytes_max)
    throw InvalidRequest(fmt::format("{} has {} bytes: the limit is {} bytes (--limit-payload)",
                                     what, payload.size(), payload_bytes_max),
                         413, "too_large");
  if (!wire::encoded_size(headers, payload, payload_bytes_max))
    throw InvalidRequest(
        fmt::format("the headers for {} are invalid: the limits are {} headers, {} bytes in all, "
                    "and 1 to 255 bytes for a key",
                    what, wire::max_content_headers, wire::max_content_header_bytes));
  return {std::move(headers), Payload(payload)};
}

Content read_content(Fields& fields, std::size_t payload_bytes_max,
                     std::optional<std::string_view> raw_payload) {
  const auto payload = fields.bytes("payload", "payload_base64");
  if (payload && raw_payload)
    fields.refuse("payload", "must follow the JSON line in a binary message");
  if (!payload && !raw_payload) fields.refuse("payload", "or 'payload_base64' is required");
  return checked_content(read_headers(fields), payload ? *payload : *raw_payload, payload_bytes_max,
                         fields.path_of("payload"));
}

std::vector<Content> read_batch(json::value& messages, std::size_t payload_bytes_max) {
  json::array* list = messages.if_array();
  if (!list || list->empty() || list->size() > batch_messages_max)
    throw InvalidRequest(
        fmt::format("'messages' must be an array of 1 to {} messages", batch_messages_max));
  std::vector<Content> batch;
  for (json::value& element : *list) {
    Fields message(std::move(element), fmt::format("messages[{}]", batch.size()));
    batch.push_back(read_content(message, payload_bytes_max));
    batch.back().id = read_publish_id(message);
    message.refuse_unknown();
  }
  return batch;
}

PublishCommand read_publish(std::string_view group, Fields& fields) {
  PublishCommand command;
  command.group = read_group_name(group);
  FieldOptions source(fields);
  PublishChoices chosen = clients::read_publish(source);
  command.options = std::move(chosen.options);
  command.to_one = chosen.to_one;
  command.allow_empty = chosen.allow_empty;
  command.options.members_time = read_timeout(fields, publish_timeout_ms_max);
  command.options.token = read_group_token(fields);
  return command;
}

RequestOptions read_request_options(Fields& fields) {
  RequestOptions options;
  options.to = fields.choice("to", {"one", "all"}) == 0 ? Audience::one : Audience::all;
  options.within = read_timeout(fields, reply_timeout_ms_max);
  options.replies = fields.number("replies", 1, options.replies_max).value_or(0);
  options.token = read_group_token(fields);
  return options;
}

JoinOptions read_join_options(const GroupName& group, Fields& fields, const Endpoint& address,
                              bool confirms) {
  FieldOptions source(fields);
  JoinOptions options = read_join(source);
  const bool shares = !options.queue_group.empty();
  if ((shares || options.accept_anycast) && !confirms && !options.at_most_once)
    fields.refuse(shares ? "queue_group" : "anycast",
                  "would lose jobs when the connection ends: subscribe over a WebSocket with "
                  "'confirm', or accept that with 'at_most_once'");
  options.at_most_once &= shares;
  options.token = read_group_token(fields);
  options.queue_bytes_max = SessionLimits().queue_bytes_max;
  if (options.name.empty()) options.name = "HTTP client " + format_endpoint(address);
  if (!is_valid_name(options.name))
    fields.refuse("name", "must be at most 255 bytes of printable text");
  if (!fields.contains("cursor") || fields.flag("cursor")) options.cursor.emplace();
  if (const auto after = fields.text("after")) {
    const std::size_t dot = after->find('.');
    options.resume_after = parse_position(std::string_view(*after).substr(0, dot));
    if (!options.resume_after)
      fields.refuse("after", "or Last-Event-ID must be EPOCH-POSITION, such as 17-42");
    if (dot != std::string::npos) {
      options.cursor = read_cursor(std::string_view(*after).substr(dot + 1));
      if (!options.cursor)
        fields.refuse("after", "or Last-Event-ID has a damaged cursor: pass it on unchanged");
    }
  }
  if (options.pattern) {
    if (const std::string_view problem = pattern_error(group.name); !problem.empty())
      fields.refuse("pattern", fmt::format("is invalid: {}", problem));
    options.pattern = looks_like_pattern(group.name);
  }
  return options;
}

}  // namespace canopy::clients::web
