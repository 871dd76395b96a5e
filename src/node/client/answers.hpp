// Converts a daemon's decoded answers to the values of the public interface. It is the inverse of
// clients/control/control_values.hpp.
#pragma once

#include <canopy/access.hpp>
#include <canopy/error.hpp>
#include <canopy/publish.hpp>

#include "overlay/wire/control_messages.hpp"

namespace canopy::client {

using boost::system::error_code;

// These keep the daemon's text.
error_code error_of(std::uint32_t error, std::uint32_t cause, std::string_view text);
error_code error_of(const control::Failure& failure);
// For an option that the daemon would ignore.
error_code too_old_for(std::string_view option);

inline bool is(const control::Failure& failure, errc error) {
  return failure.error() == static_cast<std::uint32_t>(error);
}
inline GroupMode mode_of(std::uint32_t mode) {
  return static_cast<GroupMode>(control::mode_of(mode));
}

// The value that to_string() calls `name`, among those from 0 to `last`. Otherwise `last`.
template <class Enum>
Enum named(std::string_view name, Enum last) {
  for (int value = 0; value < static_cast<int>(last); ++value)
    if (name == to_string(static_cast<Enum>(value))) return static_cast<Enum>(value);
  return last;
}

PeerInfo value_of(const control::Peer& in);
MessageId value_of(const control::MessageId& in);
GroupName value_of(const control::GroupName& in);
PublishResult value_of(const control::Published& in);
Presence value_of(const control::Presence& in);
CreateResult value_of(const control::Done& in);
GroupDefinition value_of(const control::Access& in);
GroupHistory value_of(const control::History& in);
NodeStatus value_of(const control::Status& in);
std::vector<Finding> value_of(const control::Diagnosis& in);
Ring value_of(const control::Ring& in);
Route value_of(const control::Route& in);
Tree value_of(const control::Tree& in);
MemberCount value_of(const control::MemberCount& in);
std::vector<GroupInfo> value_of(const control::Groups& in);

}  // namespace canopy::client
