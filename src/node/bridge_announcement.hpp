// For NodeRef::run(): this node bridges a durable group, so deletions must ask it for its progress.
#pragma once

namespace canopy::node {

struct BridgeAnnouncement {};

}  // namespace canopy::node
