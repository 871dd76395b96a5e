// Works out from the peers' answers who sends a group's data to whom. A pure function.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include <canopy/inspect.hpp>

namespace canopy::node {

// For each peer in the root's relay plan, by its index in Tree::nodes: its source of each stripe.
using ReportedSources = std::map<std::size_t, std::vector<Key>>;

// Sets Tree::stripes, and each node's sources and copies. The peers answer at different times, so
// a source may be missing from the tree or close a cycle. Such a source is left unset, which makes
// each stripe's paths a forest, including the edges to peers that their parent feeds.
void set_data_paths(Tree& tree, const ReportedSources& reported);

}  // namespace canopy::node
