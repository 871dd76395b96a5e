// Serves a subscription as server-sent events.
#pragma once

#include <memory>

#include "clients/web/pubsub/web_context.hpp"
#include "clients/web/transport/http_session.hpp"

namespace canopy::clients::web {

// The response starts once the subscription is active. If it cannot be made, the response is that
// of refuse_event_stream(). With `announce`, the first event is `subscribed`.
void serve_event_stream(WebContext& context, const std::shared_ptr<HttpSession>& session,
                        const Client& client, GroupName group, JoinOptions options, bool announce);

// The Last-Event-ID header, or the parameter that EventSource polyfills send in its place. Empty if
// the request is not a reconnection.
std::string last_event_id(const gateway::Request& request);

// An EventSource never reconnects after a status other than 200. So a client that resumes gets a
// temporary error as a stream with one `ended` event. Any other error is an ordinary response.
void refuse_event_stream(HttpSession& session, const Result& refusal);

}  // namespace canopy::clients::web
