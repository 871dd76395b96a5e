// A message during fan-out. It caches what subscribers share, so that each text is parsed for
// filters, escaped and signed only once. Not thread-safe.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "storage/topic/message/message.hpp"
#include "storage/topic/message/signing_key.hpp"
#include "storage/topic/policy/filter_policy.hpp"

namespace canopy::topic {

struct EnvelopeStyle {
  std::string topic_arn;
  std::string signature_version;
  const SigningKey* key = nullptr;  // required, except for the notifications of a FIFO topic
  bool fifo = false;
};

class Notification {
 public:
  explicit Notification(Message message);

  const Message& message() const noexcept { return message_; }

  bool passes(const FilterPolicy& filter, std::string_view protocol);
  const Buffer& raw_body(std::string_view protocol) { return text_for(protocol).body; }
  // Throws std::runtime_error if it cannot be signed.
  Buffer envelope(std::string_view protocol, std::string_view subscription_arn,
                  const EnvelopeStyle& style);

 private:
  struct Text {
    Buffer body;
    std::optional<json::value> document;
    std::string envelope_head;  // up to the subscription's ARN, or all of a confirmation
  };

  Text& text_for(std::string_view protocol);
  std::string envelope_head(std::string_view text, const EnvelopeStyle& style) const;
  std::string envelope_tail() const;

  Message message_;
  Text default_text_;
  std::map<std::string, Text, std::less<>> protocol_texts_;
  std::optional<json::value> attribute_document_;
  std::string envelope_tail_;
};

}  // namespace canopy::topic
