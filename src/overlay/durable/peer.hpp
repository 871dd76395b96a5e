// The parts of the protocol that every node has.
#pragma once

#include "overlay/durable/appender.hpp"
#include "overlay/durable/client.hpp"
#include "overlay/durable/server.hpp"

namespace canopy::durable {

struct Peer {
  explicit Peer(Host node) : host(std::move(node)) {}
  Peer(const Peer&) = delete;
  Peer& operator=(const Peer&) = delete;

  Host host;
  Server server{host};
  Transport transport{host, std::bind_front(&Server::serve, &server)};
  Client client{host, transport};
  Appender appender{client};
};

}  // namespace canopy::durable
