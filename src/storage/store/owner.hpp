// Whose a data directory is. Log segments and the store carry it, so that files
// of different clusters or peers cannot be mixed up. A plain value.
#pragma once

#include <string>

#include "base/uuid.hpp"

namespace canopy::store {

struct Owner {
  Uuid cluster;
  Uuid node;  // drawn when the data directory is made
  friend bool operator==(const Owner&, const Owner&) noexcept = default;
};

// What to tell the operator about files of another node.
inline std::string foreign_files_problem(const Owner& found) {
  return "belongs to another node, " + found.node.to_string() +
         ". If these are this node's queues and its node.json was lost or replaced, set "
         "\"store_uuid\" in node.json to that value";
}

}  // namespace canopy::store
