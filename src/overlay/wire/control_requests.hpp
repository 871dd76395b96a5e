// Builds control requests. A `field` selects the verb, as in
// `request(&Request::mutable_shutdown)`; callers set further options on the result's header.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "overlay/wire/control_messages.hpp"
#include "overlay/wire/protocol_version.hpp"

namespace canopy::control {

template <class T>
RequestEnvelope request(T* (Request::*field)(), T value = {}, Buffer body = {}) {
  RequestEnvelope out{{}, std::move(body)};
  *(out.header.*field)() = std::move(value);
  return out;
}

inline RequestEnvelope hello() {
  Hello hello;
  hello.set_protocol(wire::protocol_version);
  return request(&Request::mutable_hello, hello);
}

// Builds a request for a verb that takes a group and a token.
template <class T>
RequestEnvelope group_request(T* (Request::*field)(), const wire::GroupName& group,
                              const std::string& token = {}, Buffer body = {}) {
  T value;
  if constexpr (requires { value.group(); }) {
    *value.mutable_group() = to_proto(group);
  } else {
    value.set_name(group.name);
    value.set_creator(group.creator);
  }
  value.set_token(token);
  return request(field, std::move(value), std::move(body));
}

// Converts a time for a 32-bit `_ms` field. A time outside the field's range becomes its limit.
inline std::uint32_t to_ms(std::chrono::milliseconds time) {
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(time.count(), 0, UINT32_MAX));
}

}  // namespace canopy::control
