// Logs the actions that need the admin right: who asks for what. A line is written once the token's
// rights have been checked, and before the action runs. Used on the node's executor only.
#pragma once

#include "clients/session/session.hpp"

namespace canopy::clients {

// `group` may be empty. Of the parameters, only those that name or limit the object are logged.
void log_admin_action(const Session& session, std::string_view action, const GroupName& group = {},
                      Fields parameters = Fields(json::object()));

// Clients repeat the actions that only read or that carry messages. These are logged once a minute
// for each host, token and object, and not for local clients.
void log_gateway_action(const Session& session, const Queues::Call& call);

}  // namespace canopy::clients
