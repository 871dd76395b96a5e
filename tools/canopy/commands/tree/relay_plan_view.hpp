// Shows the paths that a busy group's data takes, for `canopy tree`. It refers to the tree, which
// must outlive it.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include <boost/json/array.hpp>

#include <canopy/inspect.hpp>

namespace canopy::tools {

class RelayPlanView {
 public:
  explicit RelayPlanView(const Tree& tree);

  // Both are empty if the group has no relay plan.
  std::string text() const;
  std::string dot_edges() const;  // between nodes named n0, n1 and so on

  // For each stripe, the id of the node's source or null.
  boost::json::array sources_json(std::size_t index) const;

 private:
  using Indices = std::vector<std::size_t>;

  const TreeNode& node_at(std::size_t index) const;
  const std::string& zone_of(std::size_t index) const;
  bool is_fed_by_parent(std::size_t index) const;
  // The node's source, or its parent if it is outside the plan. Unset if unknown.
  std::optional<std::size_t> sender_of(std::size_t index, std::size_t stripe) const;
  std::vector<std::string> names_of(const Indices& peers) const;

  std::string stripe_text(std::size_t stripe) const;
  std::string copies_text() const;
  std::string zones_text() const;
  std::string outsiders_text() const;

  const Tree& tree_;
  Indices by_name_;  // all nodes
};

}  // namespace canopy::tools
