#include "canopy/commands/tree/relay_plan_view.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <numeric>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/text.hpp"
#include "canopy/output/output.hpp"

namespace canopy::tools {
namespace {

constexpr std::size_t line_width_max = 100;

// Prints the items after the lead, separated by commas. Further lines are aligned with the first.
std::string wrapped_list(const std::string& lead, const std::vector<std::string>& items) {
  const std::size_t indent = width_of(lead);
  std::string out = lead;
  std::size_t column = indent;
  for (const std::string& item : items) {
    if (column != indent && column + width_of(item) + 3 > line_width_max) {
      out += ",\n" + std::string(indent, ' ');
      column = indent;
    } else if (column != indent) {
      out += ", ";
      column += 2;
    }
    out += item;
    column += width_of(item);
  }
  return out + "\n";
}

std::string zone_label(const std::string& zone) { return zone.empty() ? "no zone" : zone; }

}  // namespace

RelayPlanView::RelayPlanView(const Tree& tree) : tree_(tree), by_name_(tree.nodes.size()) {
  std::iota(by_name_.begin(), by_name_.end(), 0);
  // Shorter names come first, so that host-2 precedes host-10.
  std::ranges::sort(by_name_, {}, [this](std::size_t index) {
    const std::string_view name = node_at(index).peer.name;
    return std::pair(name.size(), name);
  });
}

const TreeNode& RelayPlanView::node_at(std::size_t index) const { return tree_.nodes[index]; }

const std::string& RelayPlanView::zone_of(std::size_t index) const {
  return node_at(index).peer.zone;
}

bool RelayPlanView::is_fed_by_parent(std::size_t index) const {
  const TreeNode& node = node_at(index);
  return index != 0 && node.answered && node.sources.empty();
}

std::optional<std::size_t> RelayPlanView::sender_of(std::size_t index, std::size_t stripe) const {
  const TreeNode& node = node_at(index);
  if (is_fed_by_parent(index)) return node.parent;
  if (index == 0 || stripe >= node.sources.size()) return std::nullopt;
  return node.sources[stripe];
}

std::vector<std::string> RelayPlanView::names_of(const Indices& peers) const {
  std::vector<std::string> names;
  for (const std::size_t index : peers) names.push_back(node_at(index).peer.name);
  return names;
}

std::string RelayPlanView::text() const {
  if (tree_.stripes == 0) return {};
  const auto relays = std::ranges::count_if(
      tree_.nodes, [](const TreeNode& node) { return !node.sources.empty() && node.copies > 0; });
  std::string out = fmt::format("\nRelay plan: the data travels in {} through {}\n",
                                counted(tree_.stripes, "stripe"),
                                counted(static_cast<std::size_t>(relays), "relay"));
  for (std::size_t stripe = 0; stripe < tree_.stripes; ++stripe) out += stripe_text(stripe);
  return out + copies_text() + zones_text() + outsiders_text();
}

// Only senders get a line, which is indented by their depth.
std::string RelayPlanView::stripe_text(std::size_t stripe) const {
  const std::size_t unknown = by_name_.size();  // stands for the senders that are not known
  std::vector<Indices> receivers(unknown + 1);
  for (const std::size_t index : by_name_) {
    if (index != 0) receivers[sender_of(index, stripe).value_or(unknown)].push_back(index);
  }
  const std::string title = fmt::format("  stripe {:<3}", stripe + 1);
  std::string out;
  std::vector<std::pair<std::size_t, std::size_t>> stack{{unknown, 0}, {0, 0}};
  while (!stack.empty()) {
    const auto [sender, depth] = stack.back();
    stack.pop_back();
    if (receivers[sender].empty()) continue;
    std::vector<std::string> names = names_of(receivers[sender]);
    for (std::size_t i = 0; i < names.size() && sender != unknown; ++i) {
      const std::string& zone = zone_of(receivers[sender][i]);
      if (zone != zone_of(sender)) names[i] += " [" + zone_label(zone) + "]";
    }
    const std::string margin = out.empty() ? title : std::string(title.size() + 2 * depth, ' ');
    const std::string name = sender == unknown ? "?" : node_at(sender).peer.name;
    out += wrapped_list(fmt::format("{}{} → ", margin, name), names);
    for (std::size_t i = receivers[sender].size(); i-- > 0;)
      stack.emplace_back(receivers[sender][i], depth + 1);
  }
  return out;
}

std::string RelayPlanView::copies_text() const {
  std::map<double, Indices, std::greater<>> senders;
  for (const std::size_t index : by_name_) senders[node_at(index).copies].push_back(index);
  std::string out = "\nCopies of the stream that each peer sends\n";
  for (const auto& [copies, peers] : senders)
    out += wrapped_list(fmt::format("{:6.2f}  ", copies), names_of(peers));
  return out;
}

std::string RelayPlanView::zones_text() const {
  struct Zone {
    Indices peers;
    double copies_entering = 0;
  };
  std::map<std::string, Zone> zones;
  std::size_t name_width = 0;
  for (const std::size_t index : by_name_) {
    Zone& zone = zones[zone_of(index)];
    zone.peers.push_back(index);
    name_width = std::max(name_width, width_of(zone_label(zone_of(index))));
    for (std::size_t stripe = 0; stripe < tree_.stripes; ++stripe) {
      const auto sender = sender_of(index, stripe);
      if (sender && zone_of(*sender) != zone_of(index))
        zone.copies_entering += 1.0 / static_cast<double>(tree_.stripes);
    }
  }
  if (zones.size() == zones.count("")) return {};
  std::string out = "\nCopies that enter each zone\n";
  for (const auto& [name, zone] : zones) {
    const std::string label = zone_label(name) + ":";
    out += wrapped_list(fmt::format("{:6.2f}  {:<{}}", zone.copies_entering, label, name_width + 2),
                        names_of(zone.peers));
  }
  return out;
}

std::string RelayPlanView::outsiders_text() const {
  std::vector<Indices> children(by_name_.size());
  for (const std::size_t index : by_name_) {
    if (is_fed_by_parent(index)) children[node_at(index).parent.value()].push_back(index);
  }
  std::string out;
  for (const std::size_t parent : by_name_) {
    if (children[parent].empty()) continue;
    out +=
        wrapped_list(fmt::format("  {} → ", node_at(parent).peer.name), names_of(children[parent]));
  }
  return out.empty() ? out : "\nOutside the plan, fed by their parent in the tree\n" + out;
}

std::string RelayPlanView::dot_edges() const {
  constexpr std::array colours{"blue", "darkorange", "forestgreen", "magenta",
                               "red",  "cyan4",      "purple",      "goldenrod"};
  std::string out;
  for (std::size_t index = 1; tree_.stripes != 0 && index < by_name_.size(); ++index) {
    if (is_fed_by_parent(index)) {
      out += fmt::format("  n{} -> n{} [label=all];\n", node_at(index).parent.value(), index);
      continue;
    }
    for (std::size_t stripe = 0; stripe < tree_.stripes; ++stripe) {
      const auto sender = sender_of(index, stripe);
      if (!sender) continue;
      out += fmt::format("  n{0} -> n{1} [label={2} color={3} fontcolor={3}];\n", *sender, index,
                         stripe + 1, colours[stripe % colours.size()]);
    }
  }
  return out;
}

boost::json::array RelayPlanView::sources_json(std::size_t index) const {
  boost::json::array ids;
  if (node_at(index).sources.empty()) return ids;
  for (std::size_t stripe = 0; stripe < tree_.stripes; ++stripe) {
    boost::json::value& id = ids.emplace_back(nullptr);
    if (const auto sender = sender_of(index, stripe)) id = node_at(*sender).peer.id.to_hex();
  }
  return ids;
}

}  // namespace canopy::tools
