// Storage commands (gateway/cluster/storage_commands.hpp) as calls of a gateway's queue service.
#pragma once

#include "gateway/aws/queue_url.hpp"
#include "storage/partition/partition.hpp"

namespace canopy::node {

// `parameters` is a JSON object. Its member "queue", if any, is a name or a URL. The result of
// the action has one body, in JSON.
boost::system::result<queue::Action, queue::Error> storage_call(std::string_view command,
                                                                std::string_view parameters,
                                                                const gateway::Place& place);

// Answers storage commands on a gateway whose queues are local.
std::unique_ptr<Extension> make_local_storage(gateway::Service& local, const std::string& peer);

}  // namespace canopy::node
