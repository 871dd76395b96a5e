// The commands of one WebSocket client, as docs/reference/clients.md specifies them.
#pragma once

#include <memory>

#include "clients/web/pubsub/web_context.hpp"
#include "clients/web/transport/http_session.hpp"

namespace canopy::clients::web {

// Answers the session's upgrade request and serves the connection until it closes.
void serve_websocket(WebContext& context, HttpSession& session, const Client& client);

}  // namespace canopy::clients::web
