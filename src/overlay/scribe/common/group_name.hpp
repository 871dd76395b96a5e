// Names of groups and the ids that follow from them. Pure functions.
#pragma once

#include "base/id.hpp"
#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

// SHA-1(name + creator), cut to the length of the id space.
Id group_id(const wire::GroupName& name, unsigned id_bits);

// Whether a group may be called that: a name that is not empty (the creator may
// be), at most 255 bytes in each part.
bool valid_name(const wire::GroupName& name) noexcept;

// Whether the group of this id is called that: what comes from outside may lie.
bool names(const wire::GroupName& name, const Id& group, unsigned id_bits);

// Groups that carry the protocols of higher layers. Users can neither see nor use them, and a
// root's limits on creators and publish rates do not apply to them.
wire::GroupName internal_group(const std::string& name);
bool is_internal(const wire::GroupName& name) noexcept;

// The replies to NATS requests go to such names, which nobody creates.
inline bool is_reply_name(std::string_view name) noexcept { return name.starts_with("_INBOX"); }

// The internal group that carries the messages for a pattern. Limits on publish rates apply to it.
wire::GroupName filter_group(const wire::GroupName& pattern);
bool is_filter_group(const wire::GroupName& name) noexcept;
inline bool is_rate_limited(const wire::GroupName& name) noexcept {
  return !is_internal(name) || is_filter_group(name);
}

}  // namespace canopy::scribe
