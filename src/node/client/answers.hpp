// Converts a daemon's decoded answers to the values of the public interface. It is the inverse of
// clients/control/control_values.hpp.
#pragma once

#include <canopy/error.hpp>
#include <canopy/publish.hpp>

#include "overlay/wire/control_messages.hpp"

namespace canopy::client {

using boost::system::error_code;

// These keep the daemon's text.
error_code error_of(std::uint32_t error, std::uint32_t cause, std::string_view text);
error_code error_of(const control::Failure& failure);

inline bool is(const control::Failure& failure, errc error) {
  return failure.error() == static_cast<std::uint32_t>(error);
}
inline GroupMode mode_of(std::uint32_t mode) {
  return static_cast<GroupMode>(control::mode_of(mode));
}

PeerInfo value_of(const control::Peer& in);
MessageId value_of(const control::MessageId& in);
GroupName value_of(const control::GroupName& in);
PublishResult value_of(const control::Published& in);
Presence value_of(const control::Presence& in);

}  // namespace canopy::client
