// Starts a ring in which a group's tree has known forwarders.
//
// A routing table prefers the nearest peer, and round-trip times on the loopback are random. It
// prefers a peer of its own zone even more, so each member shares a zone with exactly one peer
// whose id is a digit closer to the group's.
#pragma once

#include <cstddef>
#include <string>

#include "support/cluster/cluster.hpp"

namespace canopy::system_test {

struct RingShape {
  std::string group;
  unsigned digit_bits = 0;  // the cluster's --digit-bits
  std::size_t members = 0;
  std::size_t hops = 0;        // share the first digit of the group's id; at least a leaf set
  std::size_t forwarders = 0;  // fewer than the hops, because the root is none of them
};

// Fills an empty cluster with the members, then the forwarders, then the other hops. Member i
// reaches the root through forwarder i % forwarders. Throws if the ring does not form.
void start_shaped_ring(Cluster& cluster, const RingShape& shape);

}  // namespace canopy::system_test
