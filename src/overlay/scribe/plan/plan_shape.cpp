#include "overlay/scribe/plan/plan_shape.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace canopy::scribe {
namespace {

// A vertex is a peer or a whole zone. Keys below this one are the indexes of peers.
constexpr VertexKey first_zone_key = VertexKey{1} << 32;

struct ShapeZone {
  std::string name;
  std::vector<StripeVertex> vertices = {};
  std::size_t relays = 0;
  StripeParents trees = {};
};

// The root's zone comes first. The peers of a zone without relays have to be served from outside,
// so they count as part of the zone that has most.
std::vector<ShapeZone> group_by_zone(const PlanShape::Node& root,
                                     const std::vector<PlanShape::Node>& nodes) {
  std::vector<ShapeZone> zones{{root.zone}};
  std::map<std::string_view, std::size_t> index_of{{root.zone, 0}};
  for (const PlanShape::Node& node : nodes) {
    if (node.relays) index_of.emplace(node.zone, 1);
  }
  for (auto& [name, index] : index_of) {
    if (index == 0) continue;
    index = zones.size();
    zones.push_back({std::string(name)});
  }
  for (const PlanShape::Node& node : nodes) {
    if (node.relays) ++zones[index_of.at(node.zone)].relays;
  }
  ShapeZone& largest = *std::ranges::max_element(zones, {}, &ShapeZone::relays);
  for (const PlanShape::Node& node : nodes) {
    const auto own = index_of.find(node.zone);
    const bool served = own != index_of.end() && zones[own->second].relays != 0;
    ShapeZone& zone = served ? zones[own->second] : largest;
    zone.vertices.push_back({node.peer.index(), node.relays});
  }
  return zones;
}

std::size_t zone_index(VertexKey key) { return key == source_vertex ? 0 : key - first_zone_key; }

}  // namespace

std::map<PeerRef, wire::Peers> PlanShape::update(const Node& root, const std::vector<Node>& nodes,
                                                 const Busy& busy, std::uint32_t stripes) {
  std::vector<ShapeZone> zones = group_by_zone(root, nodes);
  std::vector<StripeVertex> others;
  for (std::size_t i = 1; i < zones.size(); ++i) {
    const auto share = busy.find(zones[i].name);
    others.push_back({first_zone_key + i, share == busy.end() || share->second <= 0.5});
  }
  const StripeParents upstream = build_stripe_trees(others, stripes, {});
  for (const auto& [key, parents] : upstream) {
    std::map<VertexKey, std::uint32_t> stripes_from;
    for (std::uint32_t stripe = 0; stripe < stripes; ++stripe)
      stripes_from[parents[stripe]] |= 1U << stripe;
    // Leaves that come first are placed highest, and a zone has much below it.
    for (const auto& [parent, mask] : stripes_from) {
      std::vector<StripeVertex>& vertices = zones[zone_index(parent)].vertices;
      vertices.insert(vertices.begin(), {key, false, mask});
    }
  }
  for (ShapeZone& zone : zones)
    zone.trees = build_stripe_trees(zone.vertices, stripes, trees_[zone.name]);

  // A peer at the top of its zone's tree gets the stripe from the zone's parent in another zone.
  const auto source_of = [&](std::size_t zone, VertexKey key, std::uint32_t stripe) {
    VertexKey parent = zones[zone].trees.at(key)[stripe];
    while (parent == source_vertex && zone != 0) {
      key = first_zone_key + zone;
      zone = zone_index(upstream.at(key)[stripe]);
      parent = zones[zone].trees.at(key)[stripe];
    }
    return parent == source_vertex ? root.peer : PeerRef(static_cast<std::uint32_t>(parent));
  };
  std::map<PeerRef, wire::Peers> sources;
  for (std::size_t zone = 0; zone < zones.size(); ++zone) {
    for (const StripeVertex& vertex : zones[zone].vertices) {
      if (vertex.key >= first_zone_key) continue;
      wire::Peers& own = sources[PeerRef(static_cast<std::uint32_t>(vertex.key))];
      for (std::uint32_t stripe = 0; stripe < stripes; ++stripe)
        own.push_back(source_of(zone, vertex.key, stripe));
    }
  }
  trees_.clear();
  for (ShapeZone& zone : zones) trees_.emplace(zone.name, std::move(zone.trees));
  return sources;
}

void relieve_relays(std::map<PeerRef, wire::Peers>& sources,
                    const std::vector<PlanShape::Node>& nodes, const std::string* root_zone) {
  wire::Peers spare;
  for (const PlanShape::Node& node : nodes) {
    if (node.relays) spare.push_back(node.peer);
  }
  if (spare.empty()) return;
  const std::size_t stripes = sources.begin()->second.size();
  // An edge carries one stripe to one peer. No relay should have more edges than this.
  const std::size_t share =
      std::max(stripes, (stripes * (nodes.size() - 1) + spare.size() - 1) / spare.size());
  std::map<PeerRef, std::size_t> edges;
  for (const auto& [peer, own] : sources) {
    for (const PeerRef source : own) ++edges[source];
  }
  std::erase_if(spare, [&](PeerRef relay) { return edges[relay] >= share; });
  for (std::size_t stripe = 0; stripe < stripes; ++stripe) {
    std::set<PeerRef> inner;
    for (const auto& [peer, own] : sources) inner.insert(own[stripe]);
    for (const PlanShape::Node& node : nodes) {
      PeerRef& source = sources.at(node.peer)[stripe];
      if (edges[source] <= share || inner.contains(node.peer) ||
          (root_zone && node.zone != *root_zone))
        continue;
      const auto relay =
          std::ranges::find_if(spare, [&](PeerRef other) { return other != node.peer; });
      if (relay == spare.end()) continue;
      --edges[source];
      source = *relay;
      ++edges[source];
      inner.insert(source);
      if (edges[source] == share) spare.erase(relay);
      if (root_zone) break;
    }
  }
}

}  // namespace canopy::scribe
