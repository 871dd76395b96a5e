#include "storage/topic/message/message_reader.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "base/base64.hpp"
#include "base/crypto.hpp"
#include "base/text.hpp"
#include "base/text/decimal.hpp"
#include "storage/queue/validation/message_checks.hpp"
#include "storage/topic/api/names.hpp"
#include "storage/topic/api/rejection.hpp"

namespace canopy::topic {

namespace {

Rejection invalid_value(const std::string& message) { return {"ParameterValueInvalid", message}; }

void check_attribute_name(std::string_view name) {
  if (name.empty()) throw invalid_value("The message attribute name must not be empty.");
  if (name.size() > 256)
    throw invalid_value("Length of message attribute name must be less than 256 bytes.");
  for (const char& c : name)
    if (c != '.' && !is_identifier({&c, 1}))
      throw invalid_value(fmt::format(
          "Invalid non-alphanumeric character '#x{:X}' was found in the message attribute name. "
          "Can only include alphanumeric characters, hyphens, underscores, or dots.",
          static_cast<unsigned char>(c)));
  if (name.front() == '.' || name.back() == '.')
    throw invalid_value(
        fmt::format("Invalid message attribute name {} with character '.' was found.",
                    name.front() == '.' ? "starting" : "ending"));
  if (name.find("..") != std::string_view::npos)
    throw invalid_value("Message attribute name can not have successive '.' character.");
}

queue::MessageAttribute read_attribute(const std::string& name, const Parameters& fields,
                                       std::string_view path) {
  const auto problem = [&name](std::string_view what) {
    return invalid_value(fmt::format("The message attribute '{}' {}.", name, what));
  };
  const auto type = fields.find("DataType");
  if (!type)
    throw missing_member(fmt::format("{}messageAttributes.{}.member.dataType", path, name));
  check_attribute_name(name);
  const std::string base = type->substr(0, type->find('.'));
  if ((base != "String" && base != "Number" && base != "Binary") || *type == base + '.')
    throw problem(
        "has an invalid message attribute type, the set of supported type prefixes is Binary, "
        "Number, and String");
  const bool binary = base == "Binary";
  if (!fields.text(binary ? "StringValue" : "BinaryValue").empty())
    throw problem(
        fmt::format("with type '{}' must use field '{}'", *type, binary ? "Binary" : "String"));
  std::optional<std::string> value = fields.text(binary ? "BinaryValue" : "StringValue");
  if (value->empty())
    throw problem(fmt::format(
        "must contain non-empty message attribute value for message attribute type '{}'", *type));
  if (binary) value = from_base64(*value);
  if (!value) throw problem("has a value that is not base64");
  queue::MessageAttribute attribute{*type, binary, std::move(*value)};
  if (base == "Number" && queue::check_decimal(attribute.value) != queue::DecimalCheck::valid &&
      !queue::is_number_array(attribute))
    throw invalid_value(
        fmt::format("Could not cast message attribute '{}' value to number.", name));
  return attribute;
}

void check_structure(std::string_view body) {
  const auto texts = parse_json_object(body);
  if (!texts) throw invalid("Message Structure - JSON message body failed to parse");
  const json::value* fallback = texts->if_contains("default");
  if (fallback == nullptr || !fallback->is_string())
    throw invalid("Message Structure - No default entry in JSON message body");
}

std::optional<std::string> read_fifo_id(const Parameters& parameters, std::string_view name,
                                        std::size_t size_max) {
  auto id = parameters.find(name);
  const auto is_visible = [](char c) { return c > ' ' && c <= '~'; };
  if (id && (id->empty() || id->size() > size_max || !std::ranges::all_of(*id, is_visible)))
    throw invalid(
        fmt::format("{0} Reason: {0} can only include alphanumeric and punctuation characters. 1 "
                    "to {1} in length.",
                    name, size_max));
  return id;
}

void read_fifo_ids(const Parameters& parameters, const PublishRules& rules,
                   queue::SendEntry& into) {
  const std::size_t size_max = rules.limits.group_id_max;
  into.group_id = read_fifo_id(parameters, "MessageGroupId", size_max);
  into.deduplication_id = read_fifo_id(parameters, "MessageDeduplicationId", size_max);
  if (!rules.fifo) {
    if (!into.deduplication_id) return;
    throw invalid(
        "MessageDeduplicationId Reason: The request includes MessageDeduplicationId parameter that "
        "is not valid for this topic type");
  }
  if (!into.group_id) throw invalid("The MessageGroupId parameter is required for FIFO topics");
  if (into.deduplication_id) return;
  if (!rules.content_based_deduplication)
    throw invalid(
        "The topic should either have ContentBasedDeduplication enabled or MessageDeduplicationId "
        "provided explicitly");
  into.deduplication_id = to_hex(view_of(sha256(into.body.view())));
}

// `path` locates the entry in a ValidationError.
Message read_entry(const Parameters& parameters, const PublishRules& rules, std::string_view path) {
  Message message;
  message.content.body = Buffer::copy_of(parameters.text("Message"));
  if (message.content.body.empty()) throw invalid("Empty message");
  message.subject = parameters.find("Subject");
  if (const auto& subject = message.subject;
      subject && (subject->empty() || !is_printable(*subject) ||
                  character_count(*subject) > rules.limits.subject_max))
    throw invalid("Subject");
  message.structured = parameters.text("MessageStructure") == "json";
  if (message.structured) check_structure(message.content.body.view());
  for (const auto& [name, fields] : parameters.structure_map("MessageAttributes"))
    message.content.attributes[name] = read_attribute(name, fields, path);
  read_fifo_ids(parameters, rules, message.content);
  return message;
}

void check_batch_ids(const std::vector<Parameters>& entries, const TopicLimits& limits) {
  if (entries.empty())
    throw Rejection("EmptyBatchRequest", "The batch request doesn't contain any entries.");
  if (entries.size() > limits.batch_entries_max)
    throw Rejection("TooManyEntriesInBatchRequest",
                    "The batch request contains more entries than permissible.");
  std::set<std::string> ids;
  for (const Parameters& entry : entries) {
    const std::string id = entry.required("Id");
    const bool too_long = id.size() > limits.batch_id_max;
    if (too_long || !is_identifier(id))
      throw Rejection(
          "InvalidBatchEntryId",
          fmt::format("The Id of a batch entry in the batch request {}: {}",
                      too_long ? "is too long" : "contains an impermissible character", id));
    if (!ids.insert(id).second)
      throw Rejection("BatchEntryIdsNotDistinct",
                      "Two or more batch entries in the request have the same Id.");
  }
}

}  // namespace

Message read_message(const Parameters& parameters, const PublishRules& rules) {
  Message message = read_entry(parameters, rules, "");
  if (queue::size_of(message.content) > rules.message_bytes_max) throw invalid("Message too long");
  return message;
}

std::vector<Message> read_batch(const Parameters& parameters, const PublishRules& rules) {
  const std::vector<Parameters> entries = parameters.structures("PublishBatchRequestEntries");
  check_batch_ids(entries, rules.limits);
  std::vector<Message> messages;
  std::size_t bytes = 0;
  for (const Parameters& entry : entries) {
    const std::string path =
        fmt::format("publishBatchRequestEntries.{}.member.", messages.size() + 1);
    Message& message = messages.emplace_back(read_entry(entry, rules, path));
    message.content.id = entry.text("Id");
    bytes += queue::size_of(message.content);
  }
  if (bytes > rules.message_bytes_max)
    throw Rejection("BatchRequestTooLong",
                    "The length of all the messages put together is more than the limit.");
  return messages;
}

}  // namespace canopy::topic
