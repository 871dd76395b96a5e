#include "support/cluster/shaped_ring.hpp"

#include <algorithm>
#include <stdexcept>
#include <vector>

#include "support/cluster/figures.hpp"
#include "support/cluster/told.hpp"

namespace canopy::system_test {
namespace {

void start_in_zone(Cluster& cluster, const std::string& name, std::size_t zone,
                   std::vector<std::string> arguments) {
  arguments.insert(arguments.end(), {"--zone", "zone-" + std::to_string(zone)});
  Daemon& daemon = cluster.add(name, std::move(arguments));
  if (!daemon.up() || !cluster.until(seconds(20) * slowness, [&] { return daemon.active(); }))
    throw std::runtime_error(name + " does not join: " + cluster.logs());
}

// Half of them lie on each side of the key, so that no member reaches it through its leaf set. The
// farthest come first, and become the forwarders.
std::vector<std::string> hop_names(const Id& key, const RingShape& shape) {
  std::vector<std::string> names;
  for (int n = 0; names.size() < shape.hops; ++n) {
    const std::string name = "hop-" + std::to_string(n);
    const Id id = Id::hash_of(name);
    const bool below = names.size() % 2 == 0;
    if (id.digit(0, shape.digit_bits) == key.digit(0, shape.digit_bits) && (id < key) == below)
      names.push_back(name);
  }
  std::ranges::sort(names, [&](const std::string& a, const std::string& b) {
    return closer_to(key, Id::hash_of(b), Id::hash_of(a));
  });
  return names;
}

std::string first_hop(Daemon& daemon, const Id& key) {
  const auto request = control::request(&control::Request::mutable_route, control::to_proto(key));
  const control::Route route = daemon.client().ask<control::Route>(request).at(0);
  return route.hops().empty() ? daemon.name() : route.hops(0).name();
}

}  // namespace

void start_shaped_ring(Cluster& cluster, const RingShape& shape) {
  const Id key = id_of_group(shape.group);
  const std::vector<std::string> names = names_around(key, shape.digit_bits, shape.members, 0);
  const std::vector<std::string> hops = hop_names(key, shape);
  for (std::size_t i = 0; i < shape.hops; ++i)
    start_in_zone(cluster, hops[i], std::min(i, shape.forwarders), {});
  // A member joins through its forwarder, and so is certain to know it.
  for (std::size_t i = 0; i < shape.members; ++i) {
    const std::size_t forwarder = i % shape.forwarders;
    start_in_zone(cluster, names[i], forwarder, {"--join", cluster[forwarder].address()});
  }
  cluster.move_to_end(shape.hops);
  if (!cluster.becomes_one_ring(seconds(60) * slowness))
    throw std::runtime_error("the ring does not form: " + cluster.logs());
  for (std::size_t i = 0; i < shape.members; ++i) {
    const std::string& wanted = hops[i % shape.forwarders];
    if (!cluster.until(seconds(20) * slowness,
                       [&] { return first_hop(cluster[i], key) == wanted; }))
      throw std::runtime_error(names[i] + " routes through " + first_hop(cluster[i], key) +
                               " instead of " + wanted);
  }
}

}  // namespace canopy::system_test
