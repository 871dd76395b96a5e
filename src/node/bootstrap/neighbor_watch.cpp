#include "node/bootstrap/neighbor_watch.hpp"

#include <algorithm>
#include <utility>

#include <canopy/error.hpp>

#include "base/options/option_value.hpp"
#include "io/log.hpp"

namespace canopy::node {
namespace {

std::string neighbor_label(const PeerDescriptor& peer) {
  return fmt::format(
      "neighbour '{}' ({})", peer.name,
      peer.addresses.empty() ? "no address" : format_endpoint(peer.addresses.front()));
}

}  // namespace

NeighborWatch::NeighborWatch(const pastry::Pastry& pastry, const PeerTable& peers,
                             net::Links& links, TimerQueue& timers, GonePeers& gone,
                             std::function<void(PeerRef)> found)
    : pastry_(pastry),
      peers_(peers),
      links_(links),
      timers_(timers),
      gone_(gone),
      found_(std::move(found)) {}

bool NeighborWatch::update() {
  const auto leaves = pastry_.leaf_set().all();
  const bool changed = !std::ranges::equal(leaves, neighbors_, {}, &pastry::Leaf::peer);
  if (changed) {
    const std::vector<PeerRef> before = std::exchange(neighbors_, {});
    std::set<Id> lasting;
    for (const pastry::Leaf& leaf : leaves)
      if (!is_transient(peers_[leaf.peer])) lasting.insert(peers_.id(leaf.peer));
    gone_.set_neighbors(std::move(lasting), pastry_.leaf_set().full(), net::mono_now());
    for (const PeerRef peer : before) {
      if (pastry_.leaf_set().contains(peer)) continue;
      removed(peers_[peer]);
      gone_.set_ended(peers_.id(peer), pastry_.link_status(peer).refused);
    }
    for (const pastry::Leaf& leaf : leaves) {
      neighbors_.push_back(leaf.peer);
      if (std::ranges::count(before, leaf.peer) == 0) added(peers_[leaf.peer]);
    }
    schedule();
  }
  departures_ = pastry_.counters().departures;
  replacements_ = pastry_.counters().replaced;
  return changed;
}

void NeighborWatch::added(const PeerDescriptor& peer) {
  const bool is_back =
      std::erase_if(absent_, [&](const Absent& absent) { return absent.peer.id == peer.id; }) != 0;
  if (is_back || peer.incarnation < links_.self().peer.incarnation)
    gone_.returned(peer);
  else
    gone_.arrived(peer, net::mono_now());
  log::info("{}: {} joined", links_.self().peer.name, neighbor_label(peer));
}

void NeighborWatch::removed(const PeerDescriptor& peer) {
  const std::string& self = links_.self().peer.name;
  const std::string label = neighbor_label(peer);
  const MonoTime now = net::mono_now();
  if (pastry_.counters().departures != departures_) {
    log::info("{}: {} left", self, label);
    gone_.add(peer, GonePeer::Reason::left, now);
  } else if (pastry_.counters().replaced != replacements_) {
    log::info("{}: {} restarted", self, label);
  } else if (pastry_.leaf_set().would_take(peer.id)) {
    log::warn("{}: {} does not answer and is declared dead", self, label);
    gone_.add(peer, GonePeer::Reason::failed, now);
  } else {
    return log::debug("{}: {} is replaced by a closer peer", self, label);
  }
  if (absent_.size() == absent_max) {
    // Peers that come and go must not displace a daemon that depends on these calls.
    const auto transient = std::ranges::find_if(absent_, is_transient, &Absent::peer);
    if (transient == absent_.end() && is_transient(peer)) return;
    absent_.erase(transient == absent_.end() ? absent_.begin() : transient);
  }
  absent_.push_back({peer, now, now + pause_min});
}

bool NeighborWatch::is_absent(PeerRef peer) const {
  return std::ranges::find(absent_, peers_[peer], &Absent::peer) != absent_.end();
}

void NeighborWatch::stop() {
  timers_.cancel(timer_);
  absent_.clear();
}

void NeighborWatch::schedule() {
  timers_.cancel(timer_);
  MonoTime next = never;
  for (const Absent& absent : absent_) next = std::min(next, absent.next_call);
  if (next != never) timer_ = timers_.at(next, [this] { call_due(); });
}

void NeighborWatch::call_due() {
  std::vector<PeerDescriptor> due;
  for (Absent& absent : absent_) {
    if (absent.next_call > net::mono_now()) continue;
    absent.next_call = never;
    due.push_back(absent.peer);
  }
  for (const PeerDescriptor& peer : due) {
    if (const PeerRef linked = links_.linked_peer(peer.id)) {
      // Pastry itself notices when a hung process resumes on its old link.
      call_ended(peer.id, {}, peers_[linked].incarnation == peer.incarnation ? PeerRef() : linked);
    } else {
      links_.dial_address(
          peer.addresses,
          {.done = [this, id = peer.id](boost::system::error_code error, PeerRef found,
                                        std::string_view) { call_ended(id, error, found); },
           .callee = peer.name});
    }
  }
  schedule();
}

void NeighborWatch::call_ended(const Id& id, boost::system::error_code error, PeerRef peer) {
  const auto absent =
      std::ranges::find_if(absent_, [&](const Absent& other) { return other.peer.id == id; });
  if (absent == absent_.end()) return;
  const MonoTime now = net::mono_now();
  const Duration away = now - absent->since;
  absent->next_call = now + std::clamp(away / 20, pause_min, pause_max);
  const bool address_reused = error == errc::wrong_cluster || error == errc::unreachable;
  if (address_reused || away > memory || (peer && ++absent->meetings == meetings_max))
    absent_.erase(absent);
  schedule();
  if (peer) found_(peer);
}

}  // namespace canopy::node
