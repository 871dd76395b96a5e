// Makes one call to every peer of the ring.
//
// Each answer names its peer's leaves, which are asked next. Unlike a walk around the ring or a
// request along a tree, this gets past dead peers, and knows whom it has not heard from.
#pragma once

#include "overlay/calls/transport.hpp"

namespace canopy::calls {

inline constexpr std::size_t census_peers_max = 8192;
inline constexpr Duration census_answer_timeout = std::chrono::seconds(4);

struct Census {
  struct Entry {
    PeerDescriptor peer;
    Answer answer;  // Its error is errc::timed_out if the peer did not answer.
  };
  std::map<Id, Entry> entries;
  std::vector<std::string> lost;  // These peers have failed, and so were not asked.
  bool truncated = false;         // The ring has more than census_peers_max peers.
};

// Adds a leaf to a peer's answer, so that the census asks that leaf too.
void add_leaf(durable::Listing& listing, const PeerDescriptor& leaf);

// Begins with `first`, which must not be empty. It never completes within the call.
// The timeout applies to each peer.
void take_census(Transport& transport, const std::vector<PeerDescriptor>& first, Call call,
                 std::function<void(Census&&)> done, Duration timeout = census_answer_timeout);

}  // namespace canopy::calls
