// The actions that list topics and subscriptions. Each returns this partition's Page.
#pragma once

#include "storage/topic/api/call.hpp"
#include "storage/topic/delivery/registry.hpp"

namespace canopy::topic {

json::object list_topics(Context& context, const Registry& registry, const Request& request);
json::object list_subscriptions(Context& context, const Registry& registry, const Request& request);
json::object list_subscriptions_by_topic(ActiveTopic& topic, const Request& request);

}  // namespace canopy::topic
