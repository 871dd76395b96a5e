// Under which addresses a node tells others to reach it. Plain functions.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/peer.hpp"

namespace canopy::node {

// Those given, or else the address listened on. A wildcard is no address to
// dial: it stands for this machine's address on the way to its seeds,
// or else to its default route, or else on its
// first running network interface, or else for the loopback.
// Blocks for up to two seconds if it has to resolve the names of seeds.
std::vector<Endpoint> advertised(const std::vector<std::string>& given, const Endpoint& listening,
                                 const std::vector<std::string>& seeds);

// The address that advertised() would now choose for a wildcard, if the host has none of the
// `current` ones, or if those stand for the loopback. With seeds, it must lie on a route to them or
// on the default route. Blocks like advertised(), but only once the host has lost its address.
std::optional<std::string> replacement_address(const std::vector<std::string>& current,
                                               const Endpoint& listening,
                                               const std::vector<std::string>& seeds);

// The address under which clients reach a listener: its own, unless that is a wildcard. The host is
// then taken from the addresses that the peer advertises.
Endpoint reachable_address(const Endpoint& listening, const std::vector<std::string>& advertised);

// Whether the host is "localhost" or a numeric loopback address.
bool is_loopback(const Endpoint& endpoint);

}  // namespace canopy::node
