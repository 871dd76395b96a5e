// What the protocol of durable groups needs from its node. Everything in this layer runs on the
// overlay's thread, and no task runs once the node is destroyed.
#pragma once

#include <functional>
#include <map>

#include "overlay/scribe/scribe.hpp"

namespace canopy::durable {

// The events that a gateway reports to its operator.
struct Incidents {
  std::uint64_t logs_set_aside = 0;
  std::uint64_t ids_forgotten_early = 0;
  std::uint64_t conditions_over_limit = 0;
  std::map<Id, wire::GroupState> set_aside;  // Set-aside logs that still exist (rivals.hpp).
};

struct Host {
  using Task = std::function<void()>;

  scribe::Scribe& scribe;
  wire::TaskEnv& env;
  PeerRef self;
  std::function<bool()> is_stopping;
  Incidents incidents = {};
};

// The gateways that can store logs are members of this group.
inline wire::GroupName gateways_group() { return scribe::internal_group("durable-gateways"); }

}  // namespace canopy::durable
