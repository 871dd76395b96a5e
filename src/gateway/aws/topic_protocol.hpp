// Translates between the query protocol of SNS and the JSON that the topic service uses. Pure
// functions.
#pragma once

#include <string>
#include <string_view>

#include "gateway/aws/query_tree.hpp"
#include "storage/topic/api/parameters.hpp"

namespace canopy::gateway {

// "List.member.N" becomes an array, and "Map.entry.N" an object. Throws topic::Rejection.
boost::json::object topic_parameters(const QueryTree& query);

std::string topic_response_xml(std::string_view action, const boost::json::object& members,
                               std::string_view request_id);

// Whether it is one of the SNS actions for SMS and mobile push.
bool is_mobile_action(std::string_view action);

}  // namespace canopy::gateway
