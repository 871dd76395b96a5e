// The parts of the protocol of durable groups that every node has, and the connections between
// them. The transport also carries the calls of a census, of catalogs and of names. Not
// thread-safe.
#pragma once

#include "overlay/durable/appender.hpp"
#include "overlay/durable/calls.hpp"
#include "overlay/durable/client.hpp"
#include "overlay/durable/inventory.hpp"
#include "overlay/durable/server.hpp"

namespace canopy::durable {

struct Parts {
  explicit Parts(Host node) : host(std::move(node)) {}
  Parts(const Parts&) = delete;
  Parts& operator=(const Parts&) = delete;

  void serve(const PeerDescriptor& from, Call&& call, const OnAnswer& done) {
    const bool is_census =
        call.kind() >= Call::LIST_GROUPS && call.kind() <= Call::REPORT_SUBSCRIBERS;
    if (call.kind() == Call::SYNC_CATALOG) {
      serve_catalog(from, std::move(call), done);
    } else if (call.kind() == Call::SYNC_NAMES) {
      serve_names(from, std::move(call), done);
    } else if (is_census) {
      answer_census(from, std::move(call), done);
    } else {
      serve_log(from, std::move(call), done);
    }
  }

  Host host;
  Server server{host, [this](const Call& probe, const Finder::Found& found) {
                  rival_finder.find(probe, found);
                }};
  Inventory inventory{host};
  const calls::Transport::Serve serve_log = std::bind_front(&Server::serve, &server);
  calls::Transport::Serve answer_census = serve_log;  // The node replaces this default.
  calls::Transport::Serve serve_catalog = serve_log;  // The peer replaces this default.
  calls::Transport::Serve serve_names = serve_log;    // The peer replaces this default.
  calls::Transport transport{host.env, host.self, host.is_stopping, link_lane_of,
                             std::bind_front(&Parts::serve, this)};
  Client client{host, transport};
  Finder rival_finder{host, transport};  // Its searches must not merge with the client's.
  Appender appender{client};
};

}  // namespace canopy::durable
