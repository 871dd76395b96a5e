// What Scribe's evaluation (Castro, Druschel, Kermarrec, Rowstron, JSAC 2002)
// measures of multicast trees: delay penalty, node stress and link stress, for
// one message to each group from its root; beside IP multicast along shortest
// paths and beside one unicast to each member.
#pragma once

#include <cstdint>
#include <vector>

#include "sim/engine/progress.hpp"
#include "sim/model/group_trees.hpp"
#include "sim/topology/link_loads.hpp"
#include "sim/topology/transit_stub.hpp"

namespace canopy::sim {

// Where the delay of one group arises. Delays are averages over its members.
struct GroupDelay {
  std::size_t group = 0;  // its index among the trees
  std::size_t members = 0;
  std::size_t root_children = 0;
  double rad = 0;
  double direct_ms = 0;  // by IP multicast
  // What each level of the tree adds, from the root down. The sum is the delay along the tree.
  std::vector<double> level_ms;
};

struct ScribeFigures {
  // Node i lives on host i.
  ScribeFigures(const GroupTrees& trees, const TransitStub& internet, const Progress& progress);

  std::uint64_t memberships = 0;
  std::uint64_t tree_nodes = 0;  // of all trees, roots included

  // Node stress, by node: groups in which it has children, and these together.
  std::vector<std::uint32_t> tables;
  std::vector<std::uint32_t> entries;

  // Delay penalty: the average and the largest of a group's delays from the root to
  // its members, over those of IP multicast. By group, but for those without a
  // member beside the root.
  std::vector<double> rad;
  std::vector<double> rmd;
  // The groups with the highest and the median RAD; all zero if no group has a RAD.
  GroupDelay worst_group;
  GroupDelay median_group;
  // The groups whose RAD exceeds the paper's maximum, and the size of the largest of them.
  std::size_t groups_above_2 = 0;
  std::size_t largest_above_2 = 0;

  // Link stress.
  LinkLoads scribe;
  LinkLoads ip;
  LinkLoads unicast;

 private:
  // Returns whether the group has a RAD.
  bool measure_delays(const GroupTrees& trees, std::size_t tree, const TransitStub& internet);
  void measure_loads(const GroupTrees& trees, std::size_t tree);
};

struct Summary {
  double mean = 0;
  double median = 0;  // between the two in the middle, where there are two
  double most = 0;
};

// Of no values: zeros.
Summary summary(const std::vector<std::uint32_t>& values);
Summary summary(const std::vector<double>& values);

}  // namespace canopy::sim
