// Properties of the stripe trees for random peers, zones and changes.
#include "overlay/scribe/plan/plan_shape.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "overlay/scribe/plan/sites.hpp"
#include "support/seeds.hpp"

namespace canopy::scribe {
namespace {

using Sources = std::map<PeerRef, wire::Peers>;
using ShapeNodes = std::vector<PlanShape::Node>;

const PlanShape::Node shape_root{PeerRef(0), "zone-0"};

ShapeNodes relaying_nodes(std::uint32_t count, std::uint32_t zones = 1) {
  ShapeNodes nodes;
  for (std::uint32_t i = 1; i <= count; ++i)
    nodes.push_back({PeerRef(i), "zone-" + std::to_string(i % zones), true});
  return nodes;
}

std::map<PeerRef, std::size_t> edges_by_sender(const Sources& sources) {
  std::map<PeerRef, std::size_t> edges;
  for (const auto& [peer, own] : sources) {
    for (const PeerRef source : own) ++edges[source];
  }
  return edges;
}

// More than the number of peers if a path does not reach the root.
std::size_t longest_path(const Sources& sources) {
  std::size_t longest = 0;
  for (const auto& [peer, own] : sources) {
    for (std::size_t stripe = 0; stripe < own.size(); ++stripe) {
      std::size_t hops = 0;
      for (PeerRef at = peer; at != shape_root.peer && hops <= sources.size(); ++hops)
        at = sources.at(at)[stripe];
      longest = std::max(longest, hops);
    }
  }
  return longest;
}

TEST(PlanShape, NobodySendsMoreThanOneCopy) {
  for (std::uint32_t count = 1; count <= 70; ++count) {
    for (const std::uint32_t stripes : {1U, 2U, 4U, 5U}) {
      const Sources sources = PlanShape().update(shape_root, relaying_nodes(count), {}, stripes);
      ASSERT_EQ(sources.size(), count);
      ASSERT_LE(longest_path(sources), count);
      for (const auto& [sender, edges] : edges_by_sender(sources))
        ASSERT_LE(edges, stripes) << count << " peers, " << stripes << " stripes";
    }
  }
}

TEST(PlanShape, AThousandPeersAreAtMostSevenHopsFromTheRoot) {
  EXPECT_LE(longest_path(PlanShape().update(shape_root, relaying_nodes(1000), {}, 4)), 7U);
}

TEST(PlanShape, TheOthersShareTheLoadOfPeersThatDoNotRelay) {
  ShapeNodes nodes = relaying_nodes(14);
  nodes[3].relays = nodes[8].relays = false;
  auto edges = edges_by_sender(PlanShape().update(shape_root, nodes, {}, 4));
  EXPECT_EQ(edges[nodes[3].peer] + edges[nodes[8].peer], 0U);
  EXPECT_EQ(edges[shape_root.peer], 4U);
  for (const auto& [sender, count] : edges) EXPECT_LE(count, 5U);
}

TEST(PlanShape, RelievingRelaysKeepsTreesAndEntersNamedZonesOnce) {
  Random random(1);
  for (int round = 0; round < 300; ++round) {
    ShapeNodes nodes = relaying_nodes(2 + random.below(30), 1 + random.below(5));
    for (PlanShape::Node& node : nodes) node.relays = random.below(4) != 0;
    const bool named = round % 2 == 0;
    const Sources before = PlanShape().update(shape_root, nodes, {}, 12);
    Sources after = before;
    relieve_relays(after, nodes, named ? &shape_root.zone : nullptr);
    ASSERT_LE(longest_path(after), nodes.size());
    const auto busiest = [](const Sources& sources) {
      std::size_t most = 0;
      for (const auto& [sender, edges] : edges_by_sender(sources)) most = std::max(most, edges);
      return most;
    };
    ASSERT_LE(busiest(after), busiest(before));
    for (const PlanShape::Node& node : nodes) {
      ASSERT_TRUE(node.relays || !edges_by_sender(after).contains(node.peer));
      ASSERT_TRUE(!named || node.zone == shape_root.zone ||
                  after[node.peer] == before.at(node.peer));
    }
  }
}

TEST(PlanShape, SitesFollowChainsOfMarksAndPeersOutsideThePlan) {
  EXPECT_EQ(find_sites({{30, 20}, {20, 10}, {10, 0}, {40, 5}, {50, 5}, {60, 60}, {70, 0}}),
            (std::vector<std::uint64_t>{10, 10, 10, 5, 5, 0, 0}));
}

TEST(PlanShape, WithoutRelaysTheRootServesEveryone) {
  ShapeNodes nodes = relaying_nodes(5, 2);
  for (PlanShape::Node& node : nodes) node.relays = false;
  EXPECT_EQ(edges_by_sender(PlanShape().update(shape_root, nodes, {}, 4))[shape_root.peer], 20U);
}

TEST(PlanShape, AStripeEntersEachZoneOnceAndAvoidsThePublishersUplink) {
  for (std::uint32_t zones = 2; zones <= 6; ++zones) {
    std::map<std::uint32_t, std::size_t> entering;
    std::map<std::uint32_t, std::size_t> leaving;
    for (const auto& [peer, own] :
         PlanShape().update(shape_root, relaying_nodes(30, zones), {{"zone-1", 1.0}}, 4)) {
      for (const PeerRef source : own) {
        if (source.index() % zones == peer.index() % zones) continue;
        ++entering[peer.index() % zones];
        ++leaving[source.index() % zones];
      }
    }
    for (std::uint32_t zone = 0; zone < zones; ++zone) {
      EXPECT_EQ(entering[zone], zone == 0 ? 0U : 4U);
      EXPECT_LE(leaving[zone], zone == 1 ? 0U : 4U);
    }
  }
}

TEST(PlanShape, AJoinOrLeaveMovesFewEdges) {
  PlanShape shape;
  Random random(1);
  ShapeNodes nodes = relaying_nodes(200);
  Sources before = shape.update(shape_root, nodes, {}, 4);
  std::size_t moved = 0;
  constexpr std::uint32_t changes = 100;
  for (std::uint32_t i = 0; i < changes; ++i) {
    if (i % 2 == 0) {
      nodes.erase(nodes.begin() + static_cast<std::ptrdiff_t>(random.below(nodes.size())));
    } else {
      nodes.push_back({PeerRef(1000 + i), "zone-0", true});
    }
    const Sources after = shape.update(shape_root, nodes, {}, 4);
    ASSERT_LE(longest_path(after), 8U);
    for (const auto& [peer, own] : after) {
      for (std::size_t stripe = 0; before.contains(peer) && stripe < own.size(); ++stripe)
        moved += own[stripe] != before.at(peer)[stripe] ? 1 : 0;
    }
    before = after;
  }
  EXPECT_LT(moved / changes, 20U);  // of 800
}

TEST(PlanShape, EveryPeerIsReachedThroughRelaysAfterAnyChanges) {
  for (std::uint64_t seed = 1; seed <= seeds_or(1000); ++seed) {
    Random random(seed);
    PlanShape shape;
    const auto stripes = static_cast<std::uint32_t>(1 + random.below(6));
    const ShapeNodes all = relaying_nodes(40, static_cast<std::uint32_t>(1 + random.below(9)));
    for (int step = 0; step < 10; ++step) {
      const double present = random.unit();
      const double willing = random.unit();
      ShapeNodes nodes;
      for (const PlanShape::Node& node : all) {
        if (random.chance(present)) nodes.push_back({node.peer, node.zone, random.chance(willing)});
      }
      const Sources sources = shape.update(shape_root, nodes, {{"zone-2", random.unit()}}, stripes);
      ASSERT_EQ(sources.size(), nodes.size()) << "seed " << seed;
      ASSERT_LE(longest_path(sources), nodes.size()) << "seed " << seed;
      const auto edges = edges_by_sender(sources);
      for (const PlanShape::Node& node : nodes)
        ASSERT_TRUE(node.relays || !edges.contains(node.peer)) << "seed " << seed;
    }
  }
}

}  // namespace
}  // namespace canopy::scribe
