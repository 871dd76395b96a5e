// The state that all publishers and subscribers of the HTTP listener share. Used on the node's
// executor only.
#pragma once

#include <cstddef>
#include <string>

#include <canopy/node.hpp>

#include "clients/session/group_access.hpp"
#include "clients/web/access/tokens.hpp"
#include "clients/web/pubsub/run_encoder.hpp"
#include "io/http/traffic.hpp"

namespace canopy::web {

struct Hub {
  Node& node;
  const std::string cluster;
  const std::size_t payload_bytes_max;
  const std::size_t request_bytes_max;
  Tokens tokens;
  Traffic traffic = {};
  GroupAccess access{node};
  RunEncoder encoder{cluster};
};

}  // namespace canopy::web
