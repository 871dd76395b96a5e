// Resolves rivals: two logs with one name, created on the two sides of a split ring.
//
// Each log's copy of the definition names the store that created it. When the definitions merge,
// the older one's store stays, so the other log's gateway sees a difference. Once a gateway has
// confirmed that it has the older log, the rival is set aside: it becomes a durable group with a
// new name, which can be read and deleted like any other. Pure functions.
#pragma once

#include "overlay/wire/scribe_messages.hpp"

namespace canopy::durable {

// Whether the log with the definition `stored` is not the one that `current` is about. If `current`
// has a later life, that means that the deletion was not meant for this log.
bool is_rival(const wire::GroupState& stored, const wire::GroupState& current);

// The rival's new definition, which is the same in every attempt. It captures no subjects.
wire::GroupState set_aside_definition(const wire::GroupState& stored);

// Returns the log's name before it was set aside, or an empty string if it never was.
std::string former_name(const wire::GroupState& state);
// These two tell the operator what has happened to such a log, and what to do about it.
std::string set_aside_text(const wire::GroupState& state);
std::string set_aside_remedy(const wire::GroupState& state);

}  // namespace canopy::durable
