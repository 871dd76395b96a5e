// The names of the causes of message loss in JSON output.
#pragma once

#include <canopy/flow.hpp>

namespace canopy {

constexpr const char* cause_name(LossCause cause) noexcept {
  switch (cause) {
    case LossCause::slow_subscriber: return "slow_subscriber";
    case LossCause::congestion: return "congestion";
    case LossCause::peer_failure: return "peer_failure";
    case LossCause::root_change: return "root_change";
    case LossCause::not_subscribed: return "not_subscribed";
    case LossCause::expired: return "expired";
    case LossCause::restored: return "restored";
    case LossCause::unknown: break;
  }
  return "unknown";
}

}  // namespace canopy
