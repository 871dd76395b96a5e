// Pure functions that channels, direct paths, trees and relay plans share about a peer that they
// send to: whether it is on another machine, and how long its receipts may take.
#pragma once

#include "overlay/scribe/common/config.hpp"
#include "overlay/wire/env.hpp"

namespace canopy::scribe {

// Whether copies for the peer load the network, and not just this machine.
inline bool is_remote(const Config& config, const wire::LinkStatus& link,
                      const PeerDescriptor& self, const PeerDescriptor& peer) {
  return link.remote || config.relay == RelayPolicy::always || peer.zone != self.zone;
}

inline constexpr Duration receipt_time_min = std::chrono::milliseconds(50);

// After this time a receipt is overdue. It allows for the unconfirmed bytes at 1 Mbit/s.
inline Duration receipt_time(Duration round_trip, std::size_t bytes) {
  return receipt_time_min + 2 * round_trip + std::chrono::microseconds(8 * bytes);
}

}  // namespace canopy::scribe
