#include "node/data_paths.hpp"

#include <algorithm>
#include <optional>

namespace canopy::node {
namespace {

std::optional<std::size_t> sender_of(const TreeNode& node, std::size_t stripe) {
  if (!node.answered) return std::nullopt;
  return node.sources.empty() ? node.parent : node.sources[stripe];
}

void break_cycles(std::vector<TreeNode>& nodes, std::size_t stripe) {
  std::vector<std::optional<std::size_t>> visited_from(nodes.size());
  for (std::size_t start = 0; start < nodes.size(); ++start) {
    std::optional<std::size_t> at = start;
    for (; at && !visited_from[*at]; at = sender_of(nodes[*at], stripe)) visited_from[*at] = start;
    if (!at || visited_from[*at] != start) continue;
    // Parents alone form no cycle, so this one includes a peer of the plan.
    // NOLINTNEXTLINE(bugprone-optional-value-conversion): value() checks that
    while (nodes[*at].sources.empty()) at = nodes[*at].parent.value();
    nodes[*at].sources[stripe].reset();
  }
}

void count_copies(Tree& tree) {
  const std::size_t parts = std::max<std::size_t>(tree.stripes, 1);
  for (const TreeNode& node : tree.nodes) {
    for (std::size_t stripe = 0; stripe < parts; ++stripe) {
      if (const auto sender = sender_of(node, stripe)) ++tree.nodes[*sender].copies;
    }
  }
  for (TreeNode& node : tree.nodes) node.copies /= static_cast<double>(parts);
}

}  // namespace

void set_data_paths(Tree& tree, const ReportedSources& reported) {
  std::map<Key, std::size_t> index_of;
  for (std::size_t i = 0; i < tree.nodes.size(); ++i) index_of.emplace(tree.nodes[i].peer.id, i);
  for (const auto& [index, ids] : reported) tree.stripes = std::max(tree.stripes, ids.size());
  for (const auto& [index, ids] : reported) {
    auto& sources = tree.nodes[index].sources;
    sources.resize(tree.stripes);
    for (std::size_t stripe = 0; stripe < ids.size(); ++stripe) {
      const auto found = index_of.find(ids[stripe]);
      if (found != index_of.end()) sources[stripe] = found->second;
    }
  }
  for (std::size_t stripe = 0; stripe < tree.stripes; ++stripe) break_cycles(tree.nodes, stripe);
  count_copies(tree);
}

}  // namespace canopy::node
