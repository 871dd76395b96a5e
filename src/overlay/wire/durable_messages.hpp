// The messages of proto/durable.proto, and conversions for them.
#pragma once

#include <cstring>
#include <functional>
#include <memory>
#include <string>

#include <canopy/error.hpp>

#include "base/buffer.hpp"
#include "base/id.hpp"
#include "durable.pb.h"

namespace canopy::durable {

using OnAnswer = std::function<void(Answer&&)>;

inline errc error_of(const Answer& answer) { return static_cast<errc>(answer.error()); }

inline Answer failure(errc error) {
  Answer answer;
  answer.set_error(static_cast<std::uint32_t>(error));
  return answer;
}

inline std::string id_field(const Id& id) {
  const Id::Bytes bytes = id.to_bytes();
  return {bytes.begin(), bytes.end()};
}

inline std::optional<Id> id_in(const std::string& field) {
  Id::Bytes bytes{};
  if (field.size() != bytes.size()) return std::nullopt;
  std::memcpy(bytes.data(), field.data(), bytes.size());
  return Id::from_bytes(bytes);
}

inline Buffer to_buffer(const google::protobuf::MessageLite& message) {
  const auto bytes = std::make_shared<const std::string>(message.SerializeAsString());
  return {std::shared_ptr<const char[]>(bytes, bytes->data()), 0, bytes->size()};
}

inline bool parse(std::string_view bytes, google::protobuf::MessageLite& message) {
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

}  // namespace canopy::durable
