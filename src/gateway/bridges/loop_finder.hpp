// Finds a loop among bridges and subscriptions of topics, by a breadth-first search. A pure
// function.
//
// Only a cycle through a queue counts. One of groups and topics alone is harmless, because each
// message's trail stops it (storage/topic/message/trail.hpp).
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace canopy::detail {

// One place passes its messages on to another.
struct Hop {
  struct Place {
    enum class Kind : std::uint8_t { group, queue, topic };
    Kind kind = Kind::group;
    std::string name;
    std::string creator = {};  // of a group; empty for the cluster's own
    friend bool operator==(const Place&, const Place&) = default;
  };

  Place from;
  Place to;
  // If `from` is a durable group: the bridge's filter, and the other names that the group stores.
  std::string filter = {};
  std::vector<std::string> subjects = {};
};

// Names the places of the shortest loop through the first hop, as in
// "queue jobs -> group orders -> queue jobs". The result is empty if there is none.
std::string find_loop(std::span<const Hop> hops);

}  // namespace canopy::detail
