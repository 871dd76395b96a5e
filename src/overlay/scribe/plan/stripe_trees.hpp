// Builds one tree per stripe over the same vertices, so that the relays send equal amounts.
//
// As in SplitStream (Castro et al., SOSP 2003), a relay is an inner vertex in one tree, or in few,
// and a leaf in the others. The source has one child per tree. Edges of the previous trees are kept
// where possible, because each new edge costs a connection and a pause. A pure function.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

namespace canopy::scribe {

using VertexKey = std::uint64_t;
inline constexpr VertexKey source_vertex = ~VertexKey{0};
inline constexpr VertexKey no_vertex = source_vertex - 1;

struct StripeVertex {
  VertexKey key = 0;
  bool relays = false;
  // It has one bit for each stripe that the vertex needs. A relay needs all of them.
  std::uint32_t stripes = ~std::uint32_t{0};
};

// Each vertex's parent by stripe, or no_vertex where it does not need the stripe.
using StripeParents = std::map<VertexKey, std::vector<VertexKey>>;

// Without a relay, the source is the parent of all vertices.
StripeParents build_stripe_trees(const std::vector<StripeVertex>& vertices, std::uint32_t stripes,
                                 const StripeParents& previous);

}  // namespace canopy::scribe
