// The settings of one benchmark worker. The scripts pass them as KEY=VALUE arguments.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace canopy::fanout {

struct Settings {
  bool is_publisher = false;
  std::size_t index = 0;  // among the workers of the same role
  std::size_t publishers = 1;
  std::size_t message_bytes = 100;
  std::size_t duration_ms = 0;
  std::size_t rate = 0;  // messages per second; 0 means as fast as possible
  bool ordered = false;
  std::vector<std::string> groups;     // a publisher has exactly one
  std::vector<std::string> endpoints;  // each transport defines their format
  std::vector<std::string> tls_files;  // CA, certificate and key; empty for plain TCP

  // A descriptor from which a publisher reads its messages, or to which a subscriber writes them,
  // instead of generating and checking them. A `rate` then only asks for low latency.
  std::optional<int> lines;

  // Of an embedded node; empty for the default.
  std::string name;
  std::string listen;
  std::string zone;
};

}  // namespace canopy::fanout
