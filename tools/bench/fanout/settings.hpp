// The settings of one benchmark worker. The scripts pass them as KEY=VALUE arguments.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace canopy::fanout {

// Who gets a message. The numbers are those of Delivery in scripts/harness/bench/fanout/rows.py.
enum class Delivery : std::uint8_t {
  all,          // every subscriber
  request,      // one subscriber, which replies with the same bytes
  queue_group,  // one subscriber of a named queue group
};

struct Settings {
  bool is_publisher = false;
  std::size_t index = 0;  // among the workers of the same role
  std::size_t publishers = 1;
  std::size_t message_bytes = 100;
  std::size_t duration_ms = 0;
  std::size_t rate = 0;  // messages per second of all publishers; 0 means as fast as possible
  bool ordered = false;
  bool created = false;  // publishers create the groups

  std::vector<std::string> groups;     // a publisher has exactly one
  std::vector<std::string> endpoints;  // each transport defines their format
  std::vector<std::string> tls_files;  // CA, certificate and key; empty for plain TCP

  Delivery delivery = Delivery::all;
  std::size_t messages = 0;       // if not 0, publish this many and ignore `duration_ms`
  std::size_t in_flight_max = 0;  // operations that await their completion; 0 for the default
  std::size_t requests_max = 0;   // that a responder takes at a time
  std::size_t order_lanes = 1;    // order holds among sequences equal modulo this; 0: nowhere
  std::size_t names = 0;          // if not 0, messages go to GROUP.0, GROUP.1, ... in turn
  bool pattern = false;           // subscribers join GROUP.> instead of each name

  // A descriptor from which a publisher reads its messages, or to which a subscriber writes them,
  // instead of generating and checking them. A `rate` then only asks for low latency.
  std::optional<int> lines;

  // The name to which the message with this sequence number goes.
  std::string name_of(std::uint64_t sequence) const {
    return names == 0 ? groups.at(0) : groups.at(0) + '.' + std::to_string(sequence % names);
  }

  // The names, or the one pattern, that a subscriber joins.
  std::vector<std::string> subscribed_names() const {
    if (pattern) return {groups.at(0) + ".>"};
    if (names == 0) return groups;
    std::vector<std::string> all;
    all.reserve(names);
    for (std::size_t number = 0; number < names; ++number) all.push_back(name_of(number));
    return all;
  }
};

}  // namespace canopy::fanout
