#include "sim/experiments/scribe_figures.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

namespace canopy::sim {

namespace {

Duration delay_in_tree(const GroupTrees& trees, GroupTrees::PlaceIndex place,
                       const TransitStub& internet) {
  Duration delay{};
  while (!trees.is_root(place)) {
    const auto parent = trees.places[place].parent;
    delay += internet.delay(trees.places[parent].node, trees.places[place].node);
    place = parent;
  }
  return delay;
}

// To a group's members: all together, and the largest.
struct Delays {
  Duration sum{};
  Duration most{};

  void add(Duration delay) {
    sum += delay;
    most = std::max(most, delay);
  }
};

double ratio(Duration a, Duration b) {
  return static_cast<double>(a.count()) / static_cast<double>(b.count());
}

std::size_t members_in_tree(const GroupTrees& trees, std::size_t tree) {
  return static_cast<std::size_t>(std::ranges::count_if(trees.places.begin() + trees.begin(tree),
                                                        trees.places.begin() + trees.end(tree),
                                                        &GroupTrees::Place::member));
}

GroupDelay delay_by_level(const GroupTrees& trees, std::size_t tree, double rad,
                          const TransitStub& internet) {
  const auto& places = trees.places;
  const GroupTrees::Place& root = places[trees.begin(tree)];
  GroupDelay delay{tree, members_in_tree(trees, tree), root.children, rad, 0, {}};
  const auto share_ms = [&](NodeIndex from, NodeIndex to) {
    return ratio(internet.delay(from, to), std::chrono::milliseconds(delay.members));
  };
  for (auto member = trees.begin(tree); member < trees.end(tree); ++member) {
    if (!places[member].member) continue;
    delay.direct_ms += share_ms(root.node, places[member].node);
    std::size_t level = 0;
    for (auto at = member; !trees.is_root(at); at = places[at].parent) ++level;
    if (level > delay.level_ms.size()) delay.level_ms.resize(level);
    for (auto at = member; !trees.is_root(at); at = places[at].parent)
      delay.level_ms[--level] += share_ms(places[places[at].parent].node, places[at].node);
  }
  return delay;
}

template <class Value>
Summary summary_of(std::vector<Value> values) {
  if (values.empty()) return {};
  std::sort(values.begin(), values.end());
  const auto number = [&](std::size_t i) { return static_cast<double>(values[i]); };
  const double sum = std::accumulate(values.begin(), values.end(), 0.0);
  const std::size_t count = values.size();
  return {sum / static_cast<double>(count), (number((count - 1) / 2) + number(count / 2)) / 2,
          number(count - 1)};
}

}  // namespace

ScribeFigures::ScribeFigures(const GroupTrees& trees, const TransitStub& internet,
                             const Progress& progress)
    : tree_nodes(trees.places.size()),
      tables(internet.hosts()),
      entries(internet.hosts()),
      scribe(internet),
      ip(internet),
      unicast(internet) {
  for (const auto& place : trees.places) {
    if (place.member) ++memberships;
    if (place.children > 0) ++tables[place.node];
    entries[place.node] += place.children;
  }
  std::vector<std::pair<double, std::size_t>> by_rad;
  for (std::size_t tree = 0; tree < trees.size(); ++tree) {
    progress("measuring",
             static_cast<double>(trees.begin(tree)) / static_cast<double>(trees.places.size()));
    measure_loads(trees, tree);
    if (!measure_delays(trees, tree, internet)) continue;
    by_rad.emplace_back(rad.back(), tree);
    if (rad.back() <= 2) continue;
    ++groups_above_2;
    largest_above_2 = std::max(largest_above_2, members_in_tree(trees, tree));
  }
  if (by_rad.empty()) return;
  std::ranges::sort(by_rad);
  const auto& middle = by_rad[(by_rad.size() - 1) / 2];
  median_group = delay_by_level(trees, middle.second, middle.first, internet);
  worst_group = delay_by_level(trees, by_rad.back().second, by_rad.back().first, internet);
}

bool ScribeFigures::measure_delays(const GroupTrees& trees, std::size_t tree,
                                   const TransitStub& internet) {
  const NodeIndex root = trees.places[trees.begin(tree)].node;
  Delays along_tree;
  Delays direct;
  for (auto place = trees.begin(tree); place < trees.end(tree); ++place) {
    if (!trees.places[place].member) continue;
    along_tree.add(delay_in_tree(trees, place, internet));
    direct.add(internet.delay(root, trees.places[place].node));
  }
  if (direct.most.count() == 0) return false;
  rad.push_back(ratio(along_tree.sum, direct.sum));
  rmd.push_back(ratio(along_tree.most, direct.most));
  return true;
}

void ScribeFigures::measure_loads(const GroupTrees& trees, std::size_t tree) {
  const NodeIndex root = trees.places[trees.begin(tree)].node;
  ip.begin_multicast(root);
  for (auto place = trees.begin(tree); place < trees.end(tree); ++place) {
    const auto& [node, parent, children, member] = trees.places[place];
    scribe.send(trees.places[parent].node, node);
    if (!member) continue;
    ip.reach(node);
    unicast.send(root, node);
  }
}

Summary summary(const std::vector<std::uint32_t>& values) { return summary_of(values); }
Summary summary(const std::vector<double>& values) { return summary_of(values); }

}  // namespace canopy::sim
