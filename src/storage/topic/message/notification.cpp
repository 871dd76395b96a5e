#include "storage/topic/message/notification.hpp"

#include <algorithm>
#include <memory>

#include <boost/json/serialize.hpp>
#include <fmt/chrono.h>
#include <fmt/format.h>

#include "base/base64.hpp"

namespace canopy::topic {

namespace {

std::string iso_timestamp(queue::Millis time) {
  return fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:03}Z",
                     fmt::gmtime(std::time_t{time / queue::second_ms}), time % queue::second_ms);
}

// Also escapes U+FFFE and U+FFFF, which JSON allows but queues reject.
std::string serialize_for_queues(const json::object& object) {
  const std::string text = json::serialize(object);
  std::string result;
  std::size_t copied = 0;
  for (std::size_t at = 0; (at = text.find("\xEF\xBF", at)) != std::string::npos; at += 3) {
    if (text[at + 2] != '\xBE' && text[at + 2] != '\xBF') continue;
    result.append(text, copied, at - copied).append(text[at + 2] == '\xBE' ? "\\ufffe" : "\\uffff");
    copied = at + 3;
  }
  result.append(text, copied);
  return result;
}

std::string string_to_sign(const json::object& envelope) {
  std::string text;
  for (const char* name : {"Message", "MessageId", "Subject", "SubscribeURL", "Timestamp", "Token",
                           "TopicArn", "Type"})
    if (const json::value* value = envelope.if_contains(name))
      text += fmt::format("{}\n{}\n", name, std::string_view(value->get_string()));
  return text;
}

Buffer concatenate(std::string_view head, std::string_view middle, std::string_view tail) {
  const std::size_t size = head.size() + middle.size() + tail.size();
  auto slab = std::make_shared_for_overwrite<char[]>(size);
  char* out = slab.get();
  for (const std::string_view part : {head, middle, tail}) out += part.copy(out, part.size());
  return {std::move(slab), 0, size};
}

}  // namespace

Notification::Notification(Message message) : message_(std::move(message)) {
  default_text_.body = message_.content.body;
  if (!message_.structured) return;
  const json::object texts =
      parse_json_object(message_.content.body.view()).value_or(json::object());
  for (const std::string protocol : {"default", "sqs", "http", "https", "canopy"}) {
    const json::value* value = texts.if_contains(protocol);
    if (value == nullptr || !value->is_string()) continue;
    Text& text = protocol == "default" ? default_text_ : protocol_texts_[protocol];
    text.body = Buffer::copy_of(value->get_string());
  }
}

Notification::Text& Notification::text_for(std::string_view protocol) {
  const auto found = protocol_texts_.find(protocol);
  return found == protocol_texts_.end() ? default_text_ : found->second;
}

bool Notification::passes(const FilterPolicy& filter, std::string_view protocol) {
  if (filter.scope() == FilterScope::attributes) {
    if (!attribute_document_) attribute_document_ = filter_document(message_.content.attributes);
    return filter.matches(*attribute_document_);
  }
  Text& text = text_for(protocol);
  if (!text.document) text.document = parse_filtered_json(text.body.view()).value_or(nullptr);
  return filter.matches(*text.document);
}

Buffer Notification::envelope(std::string_view protocol, std::string_view subscription_arn,
                              const EnvelopeStyle& style) {
  Text& text = text_for(protocol);
  if (text.envelope_head.empty()) text.envelope_head = envelope_head(text.body.view(), style);
  if (message_.type != MessageType::notification) return Buffer::copy_of(text.envelope_head);
  if (envelope_tail_.empty()) envelope_tail_ = envelope_tail();
  return concatenate(text.envelope_head, subscription_arn, envelope_tail_);
}

std::string Notification::envelope_head(std::string_view text, const EnvelopeStyle& style) const {
  const bool confirms = message_.type != MessageType::notification;
  json::object fields;
  fields["Type"] = type_name(message_.type);
  fields["MessageId"] = message_.id;
  if (confirms)
    fields["Token"] = message_.token;
  else if (style.fifo)
    fields["SequenceNumber"] = sequence_number(message_.number);
  fields["TopicArn"] = style.topic_arn;
  if (message_.subject) fields["Subject"] = *message_.subject;
  fields["Message"] = text;
  if (confirms)
    fields["SubscribeURL"] = fmt::format("{}/?Action=ConfirmSubscription&TopicArn={}&Token={}",
                                         message_.base_url, style.topic_arn, message_.token);
  fields["Timestamp"] = iso_timestamp(message_.time);
  if (confirms || !style.fifo) {
    if (style.key == nullptr) throw std::runtime_error("the signing key is not loaded");
    fields["SignatureVersion"] = style.signature_version;
    fields["Signature"] = style.key->sign(string_to_sign(fields), style.signature_version);
    fields["SigningCertURL"] = message_.base_url + style.key->certificate_path();
  }
  if (confirms) return serialize_for_queues(fields);
  fields["UnsubscribeURL"] = message_.base_url + "/?Action=Unsubscribe&SubscriptionArn=";
  std::string head = serialize_for_queues(fields);
  head.resize(head.size() - 2);  // reopens the last string and the object
  return head;
}

std::string Notification::envelope_tail() const {
  if (message_.content.attributes.empty()) return "\"}";
  json::object attributes;
  for (const auto& [name, attribute] : message_.content.attributes)
    attributes[name] =
        json::object{{"Type", attribute.type},
                     {"Value", attribute.binary ? to_base64(attribute.value) : attribute.value}};
  return fmt::format(R"(","MessageAttributes":{}}})", serialize_for_queues(attributes));
}

}  // namespace canopy::topic
