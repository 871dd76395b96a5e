// Publishes and sends requests for a client, after checking the group's access list. The handlers
// run on the node's executor, never within the call.
#pragma once

#include "clients/web/pubsub/commands.hpp"
#include "clients/web/pubsub/hub.hpp"

namespace canopy::web {

// The command must have at least one message.
void publish(Hub& hub, PublishCommand command, Freshness freshness, ResultHandler done);

void send_request(Hub& hub, const GroupName& group, Content content, RequestOptions options,
                  Freshness freshness, ResultHandler done);

}  // namespace canopy::web
