// Serves `canopy --server`: the control protocol in the binary messages of a WebSocket. The
// messages form one byte stream, so their boundaries mean nothing.
#pragma once

#include "clients/web/pubsub/web_context.hpp"
#include "clients/web/transport/http_session.hpp"

namespace canopy::clients::web {

// Answers the handshake. The session then lives as long as the connection.
void serve_control_socket(WebContext& context, HttpSession& session, const Client& client);

}  // namespace canopy::clients::web
