#include "sim/engine/rated_links.hpp"

#include <algorithm>

namespace canopy::sim {
namespace {

constexpr std::size_t segment_bytes_max = 8704;
// What a connection may have waiting at later links, as TCP's window allows.
constexpr Duration downstream_queue_max = std::chrono::milliseconds(20);

// Ethernet, IP and TCP headers.
std::size_t with_headers(std::size_t bytes) { return bytes + (bytes + 1447) / 1448 * 66; }

// Returns when the bytes have passed a link that they reach at `start`.
MonoTime occupy(MonoTime& free_at, MonoTime start, std::size_t bytes, std::uint64_t rate) {
  return free_at = std::max(free_at, start) +
                   Duration(static_cast<std::int64_t>((bytes * 1'000'000 + rate - 1) / rate));
}

}  // namespace

void RatedLinks::set_rates(NodeIndex node, const HostRates& rates) {
  hosts_.resize(std::max<std::size_t>(hosts_.size(), node + 1));
  hosts_[node].rates = rates;
}

void RatedLinks::push(NodeIndex from, NodeIndex to, Flight flight) {
  Connection& connection = hosts_[from].connections[to];
  const std::size_t bytes = wire::size_estimate(flight.message);
  if (connection.backlog == 0) hosts_[from].turns.push_back(to);
  connection.backlog += bytes;
  const bool bulk = wire::traffic_class(flight.message) == wire::TrafficClass::bulk;
  if (bulk) connection.lane_bytes[wire::lane_of(flight.message)] += bytes;
  (bulk ? connection.bulk : connection.control).push_back({std::move(flight), bytes});
}

std::vector<Flight> RatedLinks::clear(NodeIndex from) {
  std::vector<Flight> control;
  if (!is_rated(from)) return control;
  for (auto& [to, connection] : hosts_[from].connections) {
    for (Queued& queued : connection.control) control.push_back(std::move(queued.flight));
  }
  hosts_[from].connections.clear();
  hosts_[from].turns.clear();
  return control;
}

MonoTime RatedLinks::next_turn(NodeIndex from) const {
  if (!is_rated(from)) return never;
  const Host& host = hosts_[from];
  MonoTime open_at = never;
  for (const NodeIndex to : host.turns) {
    open_at = std::min(open_at, host.connections.at(to).open_at);
    if (open_at <= host.uplink_free_at) break;
  }
  return std::max(open_at, host.uplink_free_at);
}

// Packets follow each other through the links, so the slowest one decides.
MonoTime RatedLinks::carry(Host& sender, Host& receiver, std::size_t bytes, MonoTime now) {
  sender.bytes_sent += bytes;
  MonoTime passed =
      std::max(occupy(sender.uplink_free_at, now, bytes, sender.rates.uplink),
               occupy(receiver.downlink_free_at, now, bytes, receiver.rates.downlink));
  if (sender.rates.zone != receiver.rates.zone) {
    ZoneLink& link = zone_links_[{sender.rates.zone, receiver.rates.zone}];
    link.bytes += bytes;
    if (zone_rate_ != 0) passed = std::max(passed, occupy(link.free_at, now, bytes, zone_rate_));
  }
  return passed;
}

RatedLinks::Step RatedLinks::transmit(NodeIndex from, MonoTime now) {
  Host& host = hosts_[from];
  const auto turn = std::ranges::find_if(
      host.turns, [&](NodeIndex to) { return host.connections.at(to).open_at <= now; });
  if (turn == host.turns.end() || now < host.uplink_free_at) return {};
  const NodeIndex to = *turn;
  host.turns.erase(turn);
  Connection& connection = host.connections.at(to);
  const bool bulk = connection.control.empty();
  std::deque<Queued>& queue = bulk ? connection.bulk : connection.control;
  Queued& oldest = queue.front();
  const std::size_t bytes = std::min(oldest.bytes_left, segment_bytes_max);
  const MonoTime passed = carry(host, hosts_[to], with_headers(bytes), now);
  oldest.bytes_left -= bytes;
  connection.backlog -= bytes;
  connection.bytes_sent += bytes;
  connection.sent_at = now;
  if (bulk) connection.lane_bytes[wire::lane_of(oldest.flight.message)] -= bytes;
  // TCP sends the small messages that have queued together.
  connection.turn_bytes += with_headers(bytes);
  if (queue.size() > 1 && connection.turn_bytes + queue[1].bytes_left < segment_bytes_max) {
    host.turns.push_front(to);
  } else {
    connection.turn_bytes = 0;
    connection.open_at = passed - downstream_queue_max;
    if (connection.backlog != 0) host.turns.push_back(to);
  }
  if (oldest.bytes_left != 0) return {};
  Step step{std::move(oldest.flight), passed - now};
  queue.pop_front();
  return step;
}

const RatedLinks::Connection* RatedLinks::find(NodeIndex from, NodeIndex to) const {
  if (!limits(from, to)) return nullptr;
  const auto found = hosts_[from].connections.find(to);
  return found == hosts_[from].connections.end() ? nullptr : &found->second;
}

std::size_t RatedLinks::backlog(NodeIndex from, NodeIndex to, const Id* lane) const {
  const Connection* connection = find(from, to);
  if (!connection || !lane) return connection ? connection->backlog : 0;
  const auto found = connection->lane_bytes.find(*lane);
  return found == connection->lane_bytes.end() ? 0 : found->second;
}

wire::LinkProgress RatedLinks::progress(NodeIndex from, NodeIndex to) const {
  wire::LinkProgress progress;
  if (const Connection* out = find(from, to)) {
    progress.delivered = out->bytes_sent;
    progress.committed = out->bytes_sent + std::min(out->backlog, segment_bytes_max);
  }
  if (const Connection* in = find(to, from)) progress.received_at = in->sent_at;
  return progress;
}

std::uint64_t RatedLinks::bytes_entered(std::uint32_t zone) const {
  std::uint64_t bytes = 0;
  for (const auto& [ends, link] : zone_links_) bytes += ends.second == zone ? link.bytes : 0;
  return bytes;
}

}  // namespace canopy::sim
