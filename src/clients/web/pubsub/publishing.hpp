// Turns the outcomes of publishes and requests into JSON results.
#pragma once

#include "clients/web/pubsub/commands.hpp"
#include "clients/web/pubsub/web_context.hpp"

namespace canopy::clients::web {

// The command must have at least one message.
void publish(WebContext& context, Session& session, PublishCommand command, ResultHandler done);

void send_request(Session& session, const GroupName& group, Content content, RequestOptions options,
                  ResultHandler done, Session::Slot slot = {});

}  // namespace canopy::clients::web
