// What all clients of a daemon share, whatever their protocol. Used on the node's executor only.
#pragma once

#include <memory>
#include <string>

#include <boost/json/object.hpp>

#include <canopy/node.hpp>

#include "clients/session/group_access.hpp"
#include "clients/session/queues.hpp"

namespace canopy::clients {

// A listener's account of its connected clients.
class ClientDirectory {
 public:
  virtual ~ClientDirectory() = default;
  virtual boost::json::object describe(std::size_t clients_max) const = 0;
  virtual std::vector<Counter> counters() = 0;
};

struct Hub {
  Node& node;
  const std::string cluster;
  const std::size_t payload_bytes_max;
  std::shared_ptr<Queues> queues = {};  // null without a gateway, and once it closes
  ClientDirectory* nats = nullptr;      // null without --nats
  bool stopping = false;
  GroupAccess access{node};
};

// Why the daemon should get no traffic; empty if it is ready.
std::string readiness_problem(const Hub& hub, boost::system::error_code error,
                              const NodeStatus& status);

}  // namespace canopy::clients
