#include "overlay/scribe/request/anycast_balancer.hpp"

#include "base/boot_mark.hpp"
#include "overlay/scribe/request/known_members.hpp"
#include "overlay/scribe/request/standby.hpp"

namespace canopy::scribe {
namespace {

constexpr Duration near_round_trip = std::chrono::milliseconds(10);
constexpr std::uint32_t steered_hops_max = 16;
constexpr std::size_t compared_nodes_max = 8;

}  // namespace

std::uint32_t AnycastBalancer::next_turn(const Id& group) {
  // Publishers start at different members.
  const PeerDescriptor& self = core_.env.peers()[core_.self];
  const auto offset = static_cast<std::uint16_t>(boot_mark(self.id, self.incarnation));
  std::uint32_t& counter = turns_[boot_mark(group, 0) % turns_.size()];
  const std::uint32_t turn = offset + counter;
  ++counter;
  return turn;
}

// A peer counts as near until its round trip has been measured.
bool AnycastBalancer::is_near(PeerRef peer) const {
  const auto round_trip = core_.pastry.proximity().steady_round_trip(peer);
  if (!round_trip && core_.config.maintenance) core_.pastry.measure(peer);
  return round_trip.value_or(Duration::zero()) < near_round_trip && !core_.pastry.suspected(peer);
}

PeerRef AnycastBalancer::steer(const Group& group, wire::Anycast& message) {
  using Phase = wire::AnycastPhase;
  wire::AnycastBalance& balance = message.balance;
  if (balance.phase != Phase::ascend && balance.phase != Phase::descend) return {};
  Decisions& decisions = decisions_for(message);
  std::optional<Hop>& hop =
      balance.phase == Phase::ascend ? decisions.ascending : decisions.descending;
  const auto is_usable = [&](PeerRef peer) {
    return !peer || peer == group.parent() || group.children.contains(peer);
  };
  if (!hop || hop->balance.hops != balance.hops + 1 || !is_usable(hop->next)) {
    const PeerRef next = choose_hop(group, balance);
    hop = Hop{next, balance};
  }
  balance = hop->balance;
  return hop->next;
}

PeerRef AnycastBalancer::choose_hop(const Group& group, wire::AnycastBalance& balance) const {
  using Phase = wire::AnycastPhase;
  const Phase phase = std::exchange(balance.phase, Phase::compare);
  ++balance.hops;
  if (balance.hops > steered_hops_max) return {};
  if (phase == Phase::ascend && group.parent() && is_near(group.parent())) {
    balance.phase = Phase::ascend;
    return group.parent();
  }

  // A child that has just joined has not been counted yet.
  const auto members_below = [](const Child& child) {
    return std::max<std::uint32_t>(child.below.members, 1);
  };
  const std::uint32_t own = group.is_member() ? 1 : 0;
  std::uint64_t all = own;
  std::uint64_t near = own;
  std::vector<const Child*> candidates;
  for (const Child& child : group.children) {
    all += members_below(child);
    if (!group.may_get(child) || !is_near(child.peer)) continue;
    near += members_below(child);
    candidates.push_back(&child);
  }
  // A comparison would only reorder the messages of a sole member.
  balance.alone = all == 1 && group.serves_as_root();
  if (balance.alone) balance.phase = Phase::search;
  if (phase == Phase::ascend) balance.sharers = static_cast<std::uint32_t>(near);
  if (near == 0 || balance.phase == Phase::search) return {};

  // Each child gets one turn for each member below it, and this node's member gets the last.
  std::uint64_t turn = balance.turn % near;
  for (const Child* child : candidates) {
    const std::uint32_t weight = members_below(*child);
    if (turn < weight) {
      balance.phase = Phase::descend;
      // The turn is renumbered, so that the child sees consecutive turns too.
      balance.turn = static_cast<std::uint32_t>(balance.turn / near * weight + turn);
      return child->peer;
    }
    turn -= weight;
  }
  return {};
}

bool AnycastBalancer::should_offer(wire::Anycast& message) {
  wire::AnycastBalance& balance = message.balance;
  if (balance.attempt == 0) return true;
  std::optional<std::uint32_t>& known = decisions_for(message).backlog;
  if (balance.phase != wire::AnycastPhase::compare) return known != unwilling;
  if (!known) {
    const AnycastRoom room = core_.events.anycast_room(message.group, false, false);
    known = room.messages == 0 ? unwilling : room.backlog;
  }
  const std::uint32_t backlog = *known;
  if (backlog < anycast_backlog_from) return true;
  // The member whose turn it is keeps the message unless another has much less to do.
  if (backlog != unwilling && (!balance.fallback || backlog < balance.fallback_backlog / 2)) {
    balance.fallback = core_.self;
    balance.fallback_backlog = backlog;
  }
  return false;
}

void AnycastBalancer::declined(const wire::Anycast& message) {
  if (message.balance.attempt != 0) decisions_for(message).backlog = unwilling;
}

AnycastBalancer::Decisions& AnycastBalancer::decisions_for(const wire::Anycast& message) {
  if (oldest_first_.size() > core_.config.anycast_window) decisions_.erase(oldest_first_.pop());
  const auto [entry, added] = decisions_.try_emplace({message.id, message.balance.attempt});
  if (added) oldest_first_.push(entry->first);
  return entry->second;
}

PeerRef AnycastBalancer::conclude(wire::Anycast& message, bool exhausted) {
  // A standby member is the last resort, so the search must first have seen all others.
  const bool is_over = message.balance.fallback_backlog == standby_backlog
                           ? exhausted && !message.met_busy
                           : exhausted || message.visited.size() >= compared_nodes_max;
  if (!message.balance.fallback || !is_over) return {};
  message.balance.phase = wire::AnycastPhase::search;
  message.visited.clear();
  message.to_visit.clear();
  return std::exchange(message.balance.fallback, {});
}

}  // namespace canopy::scribe
