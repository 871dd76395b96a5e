// Publish and PublishBatch.
#pragma once

#include "storage/topic/api/call.hpp"
#include "storage/topic/delivery/active_topic.hpp"

namespace canopy::topic {

// Throws Rejection, or adds the jobs to the journal and passes the response to `respond`.
void publish(ActiveTopic& topic, const Request& request,
             const std::function<void(const json::object&)>& respond);

}  // namespace canopy::topic
