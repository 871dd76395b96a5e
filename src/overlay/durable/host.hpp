// What the protocol of durable groups needs from its node. Everything in this layer runs on the
// overlay's thread, and no task runs once the node is destroyed.
#pragma once

#include <functional>

#include "overlay/scribe/scribe.hpp"

namespace canopy::durable {

struct Host {
  using Task = std::function<void()>;

  scribe::Scribe& scribe;
  wire::Env& env;
  PeerRef self;
  // Never runs the task within the call.
  std::function<void(Duration, Task)> after;
  std::function<bool()> is_stopping;
  std::function<void(const std::string&)> warn;
};

// The gateways that can store logs are members of this group.
inline wire::GroupName gateways_group() { return scribe::internal_group("durable-gateways"); }

}  // namespace canopy::durable
