// The actions that Amazon SNS does not have: statistics, the worker controls of Comcast's CNS, and
// the calls that gateways make themselves. They throw Rejection.
#pragma once

#include "storage/topic/api/call.hpp"
#include "storage/topic/delivery/registry.hpp"

namespace canopy::topic {

json::object get_topic_stats(ActiveTopic& topic, const Request& request);
// Makes the topic publish what bridges put into its hidden queue.
json::object open_bridge_inbox(ActiveTopic& topic, const Request& request);

// `holder` is the hidden queue of the signing key. The first call generates the key.
json::object get_signing_key(ActiveTopic& holder, const Request& request);
json::object get_certificate(ActiveTopic& holder, const Request& request);

// Each partition is one worker. Only the operator may call these.
json::object get_worker_stats(Context& context, const Registry& registry, const Request& request);
json::object manage_service(Context& context, const Registry& registry, const Request& request);

}  // namespace canopy::topic
