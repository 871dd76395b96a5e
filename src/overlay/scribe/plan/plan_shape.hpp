// Decides from whom each peer of a plan gets each stripe, so that a stripe enters a zone once.
//
// The zones form stripe trees among themselves, and so do the peers within each zone. A zone that
// gets a stripe from another one is a leaf of that zone's tree. No I/O.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/peer.hpp"
#include "overlay/scribe/plan/stripe_trees.hpp"
#include "overlay/wire/pastry_messages.hpp"

namespace canopy::scribe {

class PlanShape {
 public:
  struct Node {
    PeerRef peer;
    std::string zone;
    bool relays = false;
  };
  // The share of the stream that is published in each zone, and so uses that zone's uplink.
  using Busy = std::map<std::string, double>;

  // Returns each node's sources by stripe, as similar to the previous result as possible.
  std::map<PeerRef, wire::Peers> update(const Node& root, const std::vector<Node>& nodes,
                                        const Busy& busy, std::uint32_t stripes);

 private:
  std::map<std::string, StripeParents> trees_;  // The previous trees of each zone.
};

// A zone with few relays may have to send more than its hosts can. This moves leaves from relays
// that send more than their share to those, in any zone, that send less. With `root_zone`, only one
// leaf of that zone moves for each stripe, so a stripe still enters each zone at most once.
void relieve_relays(std::map<PeerRef, wire::Peers>& sources,
                    const std::vector<PlanShape::Node>& nodes, const std::string* root_zone);

}  // namespace canopy::scribe
