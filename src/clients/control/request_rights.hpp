// Translates control requests into the questions that clients::Permissions answers.
#pragma once

#include "clients/session/session.hpp"
#include "overlay/wire/control_messages.hpp"

namespace canopy::node {

// Throws clients::InvalidRequest if the request is forbidden. Returns what a group's access list
// must allow too, unless the session checks that when it carries the request out.
std::optional<clients::GroupDemand> require_rights(const clients::Permissions& permissions,
                                                   const control::RequestEnvelope& envelope);

// Logs a permitted request if it needs the admin right. The session logs verbs itself.
void log_if_admin(const clients::Session& session, const control::RequestEnvelope& envelope);

}  // namespace canopy::node
