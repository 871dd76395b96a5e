// Links of limited rate: each host's uplink and downlink, and one link between each two zones.
//
// It approximates the daemon's TCP links. Messages wait at their sender, control before bulk. An
// uplink serves its destinations in turn, a segment at a time. A slow link further on holds back
// only the destinations behind it. Hosts without a rate are not limited. Not thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "overlay/wire/env.hpp"
#include "sim/engine/flight.hpp"
#include "sim/engine/network.hpp"

namespace canopy::sim {

struct HostRates {
  std::uint64_t uplink = 0;  // bytes per second
  std::uint64_t downlink = 0;
  std::uint32_t zone = 0;
};

class RatedLinks {
 public:
  void set_rates(NodeIndex node, const HostRates& rates);
  // Bytes per second in each direction; 0 for no limit.
  void set_zone_rate(std::uint64_t rate) { zone_rate_ = rate; }
  bool limits(NodeIndex from, NodeIndex to) const { return is_rated(from) && is_rated(to); }

  void push(NodeIndex from, NodeIndex to, Flight flight);
  // Returns the control messages, which a departing process still sends.
  std::vector<Flight> clear(NodeIndex from);

  struct Step {
    std::optional<Flight> sent;  // a message whose last byte has left
    Duration delay{};            // until it has passed all links, without the distance
  };
  // When transmit() is due for this host; never if nothing waits.
  MonoTime next_turn(NodeIndex from) const;
  Step transmit(NodeIndex from, MonoTime now);

  std::size_t backlog(NodeIndex from, NodeIndex to, const Id* lane = nullptr) const;
  wire::LinkProgress progress(NodeIndex from, NodeIndex to) const;
  std::uint64_t bytes_sent(NodeIndex from) const { return hosts_.at(from).bytes_sent; }
  std::uint64_t bytes_entered(std::uint32_t zone) const;

 private:
  struct Queued {
    Flight flight;
    std::size_t bytes_left = 0;
  };
  struct Connection {
    std::deque<Queued> control;
    std::deque<Queued> bulk;
    std::map<Id, std::size_t> lane_bytes;
    std::size_t backlog = 0;
    std::uint64_t bytes_sent = 0;
    std::size_t turn_bytes = 0;
    MonoTime sent_at = MonoTime::min();
    MonoTime open_at{};  // until then, enough is under way
  };
  struct Host {
    HostRates rates;
    std::map<NodeIndex, Connection> connections;
    std::deque<NodeIndex> turns;  // destinations with a backlog
    MonoTime uplink_free_at{};
    MonoTime downlink_free_at{};
    std::uint64_t bytes_sent = 0;
  };
  struct ZoneLink {
    MonoTime free_at{};
    std::uint64_t bytes = 0;
  };

  bool is_rated(NodeIndex node) const { return node < hosts_.size() && hosts_[node].rates.uplink; }
  const Connection* find(NodeIndex from, NodeIndex to) const;
  MonoTime carry(Host& sender, Host& receiver, std::size_t bytes, MonoTime now);

  std::vector<Host> hosts_;
  std::uint64_t zone_rate_ = 0;
  std::map<std::pair<std::uint32_t, std::uint32_t>, ZoneLink> zone_links_;  // by from and to
};

}  // namespace canopy::sim
