// The actions on a topic's definition. Each throws Rejection, or adds its changes to the journal
// and returns the members of its response. The caller has authorized the request.
#pragma once

#include "storage/topic/api/call.hpp"
#include "storage/topic/delivery/active_topic.hpp"

namespace canopy::topic {

// Validates a CreateTopic request before the hidden queue is created.
Definition read_definition(const Request& request, const Config& config);
void check_topic_quota(Context& context, const TopicName& name);

json::object create_topic(ActiveTopic& topic, const Request& request);
json::object get_topic_attributes(ActiveTopic& topic, const Request& request);
json::object set_topic_attributes(ActiveTopic& topic, const Request& request);
json::object add_permission(ActiveTopic& topic, const Request& request);
json::object remove_permission(ActiveTopic& topic, const Request& request);
json::object tag_resource(ActiveTopic& topic, const Request& request);
json::object untag_resource(ActiveTopic& topic, const Request& request);
json::object list_tags(ActiveTopic& topic, const Request& request);
json::object get_data_protection_policy(ActiveTopic& topic, const Request& request);
json::object put_data_protection_policy(ActiveTopic& topic, const Request& request);

}  // namespace canopy::topic
