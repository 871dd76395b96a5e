// Two logs with one name, which arise if a group is created on both sides of a split ring.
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

// Empty unless the log was set aside.
std::string former_name(const wire::GroupState& state);
// For the operator, about such a log.
std::string set_aside_text(const wire::GroupState& state);
std::string set_aside_remedy(const wire::GroupState& state);

}  // namespace canopy::durable
