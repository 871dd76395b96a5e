// What `canopy storage ls` and `canopy queue where` show. Calls block, and must not be made on
// the loop.
#pragma once

#include <boost/json/object.hpp>

#include "gateway/cluster/cluster_parts.hpp"

namespace canopy::routing {

// Figures of partitions that cannot be reached are null.
boost::json::object report_storage(ClusterParts& parts);
// Throws CommandFailed.
boost::json::object report_queue(ClusterParts& parts, const QueueName& name);

}  // namespace canopy::routing
