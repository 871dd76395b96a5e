// Publishes a topic's messages into an overlay group, in order.
#pragma once

#include <canopy/detail/node_ref.hpp>

#include "storage/topic/state/host.hpp"

namespace canopy::node {

// Calls `done` on any thread. An untrusted batch is refused unless everybody may publish to the
// group, so that SNS clients do not inherit this peer's rights.
// A copy for a durable group is delivered only once it is stored.
void publish_to_group(const detail::NodeRef& node, const std::string& cluster,
                      topic::GroupBatch batch, topic::OnAttempts done);

}  // namespace canopy::node
