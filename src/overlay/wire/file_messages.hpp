// The messages of proto/files.proto.
#pragma once

#include <optional>
#include <string_view>

#include "files.pb.h"

namespace canopy::files {

template <class T>
std::optional<T> parse_as(std::string_view bytes) {
  std::optional<T> message(std::in_place);
  if (!message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) message.reset();
  return message;
}

}  // namespace canopy::files
