// Serves a subscription as server-sent events.
#pragma once

#include <memory>

#include "web/pubsub/hub.hpp"
#include "web/transport/http_session.hpp"

namespace canopy::web {

// The response starts once the subscription is active. If it cannot be made, the response is an
// ordinary error.
void serve_event_stream(Hub& hub, const std::shared_ptr<HttpSession>& session, const Client& client,
                        GroupName group, JoinOptions options);

}  // namespace canopy::web
