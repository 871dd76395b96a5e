#include "node/data_paths.hpp"

#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::node {
namespace {

class DataPaths : public testing::Test {
 protected:
  using Sources = std::vector<std::optional<std::size_t>>;

  static Key id(std::size_t index) { return Key::of(std::to_string(index)); }

  // Node 0 is the root, and the others have these parents.
  void grow(const std::vector<std::size_t>& parents) {
    tree_ = {};
    tree_.nodes.resize(parents.size() + 1);
    for (std::size_t i = 0; i < tree_.nodes.size(); ++i) {
      tree_.nodes[i].peer.id = id(i);
      tree_.nodes[i].answered = true;
      if (i != 0) tree_.nodes[i].parent = parents[i - 1];
    }
  }

  std::vector<double> copies() const {
    std::vector<double> result;
    result.reserve(tree_.nodes.size());
    for (const TreeNode& node : tree_.nodes) result.push_back(node.copies);
    return result;
  }

  // Follows a stripe upstream, and gives up after more steps than there are nodes.
  bool is_in_or_below_cycle(std::size_t start, std::size_t stripe) const {
    std::optional<std::size_t> at = start;
    for (std::size_t steps = 0; at && steps < tree_.nodes.size(); ++steps) {
      const TreeNode& node = tree_.nodes[*at];
      at = node.sources.empty() ? node.parent : node.sources.at(stripe);
    }
    return at.has_value();
  }

  Tree tree_;
};

TEST_F(DataPaths, without_a_plan_a_peer_sends_one_copy_to_each_child) {
  grow({0, 0, 1});
  set_data_paths(tree_, {});
  EXPECT_EQ(tree_.stripes, 0U);
  EXPECT_EQ(tree_.nodes[3].sources, Sources{});
  EXPECT_EQ(copies(), (std::vector<double>{2, 1, 0, 0}));
}

TEST_F(DataPaths, a_stripe_is_a_fraction_of_a_copy_and_a_peer_outside_the_plan_gets_a_whole_one) {
  grow({0, 0, 2});
  set_data_paths(tree_, {{1, {id(0), id(2)}}, {2, {id(1), id(0)}}});
  EXPECT_EQ(tree_.stripes, 2U);
  EXPECT_EQ(tree_.nodes[1].sources, (Sources{0, 2}));
  EXPECT_EQ(tree_.nodes[2].sources, (Sources{1, 0}));
  EXPECT_EQ(tree_.nodes[3].sources, Sources{});
  EXPECT_EQ(copies(), (std::vector<double>{1, 0.5, 1.5, 0}));
}

TEST_F(DataPaths, a_silent_peer_may_be_a_source_but_is_not_taken_for_a_receiver) {
  grow({0, 0});
  tree_.nodes[2].answered = false;
  set_data_paths(tree_, {{1, {id(0), id(2)}}});
  EXPECT_EQ(tree_.nodes[1].sources, (Sources{0, 2}));
  EXPECT_EQ(copies(), (std::vector<double>{0.5, 0, 0.5}));
}

TEST_F(DataPaths, a_source_that_is_not_in_the_tree_or_not_reported_is_unset) {
  grow({0, 0});
  set_data_paths(tree_, {{1, {id(0), id(99)}}, {2, {id(1)}}});
  EXPECT_EQ(tree_.nodes[1].sources, (Sources{0, std::nullopt}));
  EXPECT_EQ(tree_.nodes[2].sources, (Sources{1, std::nullopt}));
}

TEST_F(DataPaths, a_cycle_loses_one_edge) {
  grow({0, 0, 0});
  set_data_paths(tree_, {{1, {id(2), id(1)}}, {2, {id(3), id(0)}}, {3, {id(2), id(2)}}});
  EXPECT_EQ(tree_.nodes[1].sources, (Sources{2, std::nullopt}));
  EXPECT_EQ(tree_.nodes[2].sources, (Sources{std::nullopt, 0}));
  EXPECT_EQ(tree_.nodes[3].sources, (Sources{2, 2}));
}

TEST_F(DataPaths, a_cycle_through_a_peer_outside_the_plan_loses_an_edge_of_the_plan) {
  grow({0, 0, 2});
  set_data_paths(tree_, {{1, {id(3)}}, {2, {id(3)}}});
  EXPECT_EQ(tree_.nodes[1].sources, Sources{3});
  EXPECT_EQ(tree_.nodes[2].sources, Sources{std::nullopt});
}

TEST_F(DataPaths, random_answers_give_forests_that_contain_only_reported_edges) {
  constexpr std::size_t stripes = 3;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Random random(seed);
    const std::size_t size = 2 + random.below(12);
    std::vector<std::size_t> parents;
    ReportedSources reported;
    for (std::size_t i = 1; i < size; ++i) {
      parents.push_back(random.below(i));
      if (random.chance(0.3)) continue;
      while (reported[i].size() < stripes) reported[i].push_back(id(random.below(size + 1)));
    }
    grow(parents);
    set_data_paths(tree_, reported);
    for (const auto& [index, ids] : reported) {
      for (std::size_t stripe = 0; stripe < stripes; ++stripe) {
        ASSERT_FALSE(is_in_or_below_cycle(index, stripe)) << "seed " << seed;
        auto& source = tree_.nodes[index].sources[stripe];
        if (source) {
          ASSERT_EQ(id(*source), ids[stripe]) << "seed " << seed;
          continue;
        }
        // An edge within the tree was dropped only if it would close a cycle.
        for (std::size_t i = 0; i < size; ++i) {
          if (id(i) == ids[stripe]) source = i;
        }
        ASSERT_EQ(is_in_or_below_cycle(index, stripe), source.has_value()) << "seed " << seed;
        source.reset();
      }
    }
  }
}

}  // namespace
}  // namespace canopy::node
