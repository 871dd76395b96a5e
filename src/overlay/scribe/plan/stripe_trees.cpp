#include "overlay/scribe/plan/stripe_trees.hpp"

#include <algorithm>
#include <numeric>
#include <set>

namespace canopy::scribe {
namespace {

// Vertices are named by their index here.
constexpr std::size_t source_index = SIZE_MAX;
constexpr std::size_t no_index = SIZE_MAX - 1;
using Indices = std::vector<std::size_t>;

// A tree is built anew once its kept edges make it this much deeper than necessary.
constexpr std::size_t extra_depth_max = 2;

// Decides how many children each relay has in each stripe. A relay first keeps those that it had,
// up to an equal share.
class ChildSlots {
 public:
  ChildSlots(Indices relays, Indices edges, std::size_t vertices)
      : relays_(std::move(relays)),
        unassigned_(std::move(edges)),
        used_(vertices),
        slots_(unassigned_.size(), Indices(vertices)) {}

  std::vector<Indices> assign(const std::vector<Indices>& previous) && {
    const std::size_t edges = std::reduce(unassigned_.begin(), unassigned_.end());
    const std::size_t most = (edges + relays_.size() - 1) / relays_.size();
    for (std::size_t stripe = 0; stripe < slots_.size(); ++stripe) {
      for (const std::size_t parent : previous[stripe]) {
        if (std::ranges::binary_search(relays_, parent))
          add(stripe, parent, std::min(used_[parent] + 1, most));
      }
    }
    // A relay that sends more than one copy of the stream slows the group, so few should.
    if (most > slots_.size()) fill(most - 1);
    fill(most);
    return std::move(slots_);
  }

 private:
  // Gives the relay unassigned edges of the stripe, until it has `limit` in all stripes together.
  void add(std::size_t stripe, std::size_t relay, std::size_t limit) {
    const std::size_t count = std::min(unassigned_[stripe], limit - std::min(limit, used_[relay]));
    slots_[stripe][relay] += count;
    used_[relay] += count;
    unassigned_[stripe] -= count;
  }

  // Trees are shallowest if each relay serves a single stripe.
  void fill(std::size_t limit) {
    for (std::size_t stripe = 0; stripe < slots_.size(); ++stripe) {
      for (const std::size_t relay : relays_) {
        if (slots_[stripe][relay] != 0) add(stripe, relay, limit);
      }
    }
    Indices idlest = relays_;
    std::ranges::stable_sort(idlest, {}, [this](std::size_t relay) { return used_[relay]; });
    for (const std::size_t relay : idlest) {
      while (used_[relay] < limit && std::ranges::max(unassigned_) != 0) {
        const auto neediest = std::ranges::max_element(unassigned_) - unassigned_.begin();
        add(static_cast<std::size_t>(neediest), relay, limit);
      }
    }
  }

  Indices relays_;              // They are sorted.
  Indices unassigned_;          // For each stripe, the edges that have no relay yet.
  Indices used_;                // For each vertex, its edges in all stripes.
  std::vector<Indices> slots_;  // For each stripe and vertex, the number of children.
};

// Builds the tree of one stripe, in which each vertex has at most its number of `slots` as
// children. It attaches the inner vertices first, then the leaves whose previous parent has room,
// and then the other leaves as high as possible.
class StripeTree {
 public:
  StripeTree(const Indices& members, const Indices& slots, const Indices& previous)
      : parents(slots.size(), no_index),
        slots_(slots),
        free_(slots),
        depths_(slots.size()),
        former_children_(slots.size()) {
    const auto is_inner = [&](std::size_t vertex) { return vertex < no_index && slots[vertex]; };
    Indices inner;
    for (const std::size_t vertex : members) {
      if (!is_inner(vertex)) continue;
      inner.push_back(vertex);
      if (is_inner(previous[vertex])) former_children_[previous[vertex]].push_back(vertex);
    }
    std::ranges::stable_sort(inner, std::greater(), [&](std::size_t vertex) {
      return std::pair(previous[vertex] == source_index, slots[vertex]);
    });
    for (const std::size_t vertex : inner) {
      while (parents[vertex] == no_index) {
        std::size_t top = vertex;
        while (is_inner(previous[top]) && parents[previous[top]] == no_index) top = previous[top];
        attach(top, shallowest());
      }
    }
    for (const std::size_t vertex : members) {
      const std::size_t former = previous[vertex];
      if (!is_inner(vertex) && is_inner(former) && free_[former] != 0) attach(vertex, former);
    }
    for (const std::size_t vertex : members) {
      if (parents[vertex] == no_index) attach(vertex, shallowest());
    }
  }

  std::size_t depth() const { return depths_.empty() ? 0 : std::ranges::max(depths_); }

  Indices parents;

 private:
  std::size_t shallowest() const { return open_.empty() ? source_index : open_.begin()->second; }

  // An inner vertex brings its former inner descendants along.
  void attach(std::size_t top, std::size_t top_parent) {
    std::vector<std::pair<std::size_t, std::size_t>> edges{{top, top_parent}};
    while (!edges.empty()) {
      const auto [vertex, parent] = edges.back();
      edges.pop_back();
      if (parent != source_index) {
        if (free_[parent] == 0) continue;
        --free_[parent];
        if (free_[parent] == 0) open_.erase({depths_[parent], parent});
        depths_[vertex] = depths_[parent] + 1;
      }
      parents[vertex] = parent;
      if (slots_[vertex] != 0) open_.emplace(depths_[vertex], vertex);
      for (const std::size_t child : former_children_[vertex]) edges.emplace_back(child, vertex);
    }
  }

  const Indices& slots_;
  Indices free_;
  Indices depths_;
  std::vector<Indices> former_children_;
  // The depth and index of each attached vertex that has a free slot.
  std::set<std::pair<std::size_t, std::size_t>> open_;
};

std::vector<Indices> previous_by_index(const std::vector<StripeVertex>& vertices,
                                       std::uint32_t stripes, const StripeParents& previous) {
  std::map<VertexKey, std::size_t> index_of{{source_vertex, source_index}};
  for (std::size_t i = 0; i < vertices.size(); ++i) index_of.emplace(vertices[i].key, i);
  std::vector<Indices> parents(stripes, Indices(vertices.size(), no_index));
  for (std::size_t i = 0; i < vertices.size(); ++i) {
    const auto known = previous.find(vertices[i].key);
    for (std::size_t stripe = 0; known != previous.end() && stripe < stripes; ++stripe) {
      const auto parent = index_of.find(known->second[stripe]);
      if (parent != index_of.end()) parents[stripe][i] = parent->second;
    }
  }
  return parents;
}

}  // namespace

StripeParents build_stripe_trees(const std::vector<StripeVertex>& vertices, std::uint32_t stripes,
                                 const StripeParents& previous) {
  const std::vector<Indices> before = previous_by_index(vertices, stripes, previous);
  StripeParents result;
  Indices relays;
  std::vector<Indices> members(stripes);
  for (std::size_t i = 0; i < vertices.size(); ++i) {
    result[vertices[i].key].assign(stripes, no_vertex);
    if (vertices[i].relays) relays.push_back(i);
    for (std::uint32_t stripe = 0; stripe < stripes; ++stripe) {
      if ((vertices[i].stripes >> stripe & 1U) != 0) members[stripe].push_back(i);
    }
  }
  std::vector<Indices> slots(stripes, Indices(vertices.size()));
  if (!relays.empty()) {
    Indices edges;
    for (const Indices& needing : members) edges.push_back(needing.size() - 1);
    slots = ChildSlots(relays, edges, vertices.size()).assign(before);
  }
  for (std::uint32_t stripe = 0; stripe < stripes; ++stripe) {
    const StripeTree kept(members[stripe], slots[stripe], before[stripe]);
    const StripeTree fresh(members[stripe], slots[stripe], Indices(vertices.size(), no_index));
    const StripeTree& tree = kept.depth() > fresh.depth() + extra_depth_max ? fresh : kept;
    for (const std::size_t vertex : members[stripe]) {
      const std::size_t parent = tree.parents[vertex];
      result[vertices[vertex].key][stripe] =
          parent == source_index ? source_vertex : vertices[parent].key;
    }
  }
  return result;
}

}  // namespace canopy::scribe
