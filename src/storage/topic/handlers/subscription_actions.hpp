// The actions on subscriptions. Each throws Rejection, or adds its changes to the journal and
// returns the members of its response. Except for subscribe(), they authorize the request
// themselves.
#pragma once

#include "storage/topic/api/call.hpp"
#include "storage/topic/delivery/active_topic.hpp"

namespace canopy::topic {

json::object subscribe(ActiveTopic& topic, const Request& request);
json::object confirm_subscription(ActiveTopic& topic, const Request& request);
json::object unsubscribe(ActiveTopic& topic, const Request& request);
json::object get_subscription_attributes(ActiveTopic& topic, const Request& request);
json::object set_subscription_attributes(ActiveTopic& topic, const Request& request);

}  // namespace canopy::topic
