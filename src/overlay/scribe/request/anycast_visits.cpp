#include "overlay/scribe/request/anycast_visits.hpp"

#include <algorithm>
#include <utility>

#include "base/lazy.hpp"
#include "overlay/scribe/request/anycast_search.hpp"
#include "overlay/scribe/request/standby.hpp"

namespace canopy::scribe {

namespace {

// A search reports its progress to the origin each time that it has seen this many more nodes.
constexpr std::size_t told_every = 8;

}  // namespace

AnycastBalancer& AnycastVisits::balancer() { return get_or_make(balancer_, core_); }

bool AnycastVisits::is_late(const wire::Anycast& message) const {
  return message.origin != core_.self && core_.left_of(message.within_ms) == 0;
}

void AnycastVisits::visit(wire::Anycast message) {
  if (is_late(message)) {
    ++core_.counters.anycasts_late;
    return;
  }
  ++core_.counters.anycasts_handled;
  const Group* group = table_.find(message.group);
  if (group) {
    const bool is_admitted = enforce_rate_limit(message);
    if (!is_admitted) return;
  }
  if (group && !core_.access.allows(group->list(), wire::Right::publish, message.group,
                                    message.origin, message.proof)) {
    ++core_.counters.publishes_denied;
    reply(message, errc::denied, {});
    return;
  }
  if (message.origin != core_.self && core_.access.limits_rates()) message.sender.metered = true;
  const bool passed_over = is_among(message.passed_over, core_.self);
  if (!passed_over) {
    const bool was_taken = taker_.has_taken(message.id);
    if (was_taken) {
      reply(message, {}, core_.self);
      return;
    }
  }
  if (group) {
    const PeerRef next = balancer().steer(*group, message);
    if (next) {
      core_.send(next, std::move(message));
      return;
    }
  }
  const bool has_member = group && group->is_member() && group->been_in_tree();
  if (has_member && !passed_over && !is_among(message.visited, core_.self)) {
    const bool is_accepted = ask_own_member(message);
    if (is_accepted) return;
  }
  // The message was steered here, but this node has left the tree: the search starts again.
  if (!group && message.balance.hops > 0 && message.visited.empty()) {
    message.visited.push_back(core_.self);
    message.balance.phase = wire::AnycastPhase::search;
    core_.pastry.route(message.group, message);
    return;
  }
  pass_on(group, message);
}

// Returns true if this node's member has invited the origin or taken the message.
bool AnycastVisits::ask_own_member(wire::Anycast& message) {
  const AnycastRoom room = core_.events.anycast_room(message.group, message.wants_reply, false);
  const bool is_standby = room.backlog == standby_backlog;
  if (is_standby && message.met_busy) return false;
  const bool is_chosen = balancer().should_offer(message);
  if (is_chosen) {
    const bool wants_invitation = message.sender.line != 0;
    const bool is_accepted = wants_invitation ? taker_.invite(message) : deliver(message);
    if (is_accepted) return true;
    balancer().declined(message);
  }
  if (is_standby) return false;
  taker_.note_waiting(message);
  // A member without a worker or responder is not worth waiting for.
  if (room.has_responders) message.met_busy = true;
  return false;
}

// Sends the search to its next node, or tells the origin that it has found nobody.
void AnycastVisits::pass_on(const Group* group, wire::Anycast& message) {
  const bool is_first_visit = !is_among(message.visited, core_.self);
  const SearchStep step =
      next_step(message, core_.self, group ? group->parent() : PeerRef{},
                group ? nearest_first(*group) : wire::Peers{}, core_.config.anycast_visits_max);
  const PeerRef fallback = AnycastBalancer::conclude(message, !step.next);
  if (fallback) {
    if (fallback == core_.self) {
      visit(std::move(message));
    } else {
      core_.send(fallback, std::move(message));
    }
    return;
  }
  if (step.cut_short) ++core_.counters.anycasts_cut_short;
  if (is_under_repair(group)) {
    if (!step.next) {
      wire::AnycastReply retry{message.id, static_cast<std::uint16_t>(errc::busy)};
      retry.retry_after_ms = 1;  // Any value will do, because the origin chooses its own pause.
      taker_.tell(message.origin, retry);
      return;
    }
    // Only this node knows of the damage, so a fruitless search must end here.
    if (is_first_visit) message.to_visit.insert(message.to_visit.begin(), core_.self);
  }
  if (!step.next) {
    reply(message, message.met_busy ? errc::busy : errc::no_member, {});
    return;
  }
  tell_progress(message);
  core_.send(step.next, std::move(message));
}

// Whether members that this node cannot reach now may be back in the tree soon.
bool AnycastVisits::is_under_repair(const Group* group) const {
  if (!core_.config.maintenance) return false;
  if (!group || !group->in_tree()) return true;
  const auto is_suspected = [&](const Child& child) { return core_.pastry.suspected(child.peer); };
  if (std::ranges::any_of(group->children, is_suspected)) return true;
  // A lost child that had no members below it leaves the group settled.
  const MonoTime now = core_.now();
  if (!group->lost || now >= group->unsettled_until) return false;
  const MonoTime lost_at = group->lost->missing_until(now) - core_.config.child_expiry;
  return now < lost_at + table_.settling_time();
}

// Counts the message against its origin's rate, if this is the first node after the origin. Returns
// false if the message is over the limit, in which case the origin is told when to try again.
bool AnycastVisits::enforce_rate_limit(const wire::Anycast& message) {
  const bool enters = std::ranges::all_of(
      message.visited, [&](PeerRef visited) { return visited == message.origin; });
  if (!enters || message.balance.hops > 1 || message.origin == core_.self) return true;
  const Duration wait =
      core_.access.wait_to_publish(message.origin, message.id, message.body.size());
  if (wait == Duration::zero()) return true;
  ++core_.counters.anycasts_over_rate;
  wire::AnycastReply refusal{message.id, static_cast<std::uint16_t>(errc::limit)};
  refusal.retry_after_ms =
      static_cast<std::uint32_t>(std::chrono::ceil<std::chrono::milliseconds>(wait).count());
  taker_.tell(message.origin, refusal);
  return false;
}

bool AnycastVisits::deliver(const wire::Anycast& message) {
  const bool is_taken = taker_.take(message);
  if (is_taken) reply(message, {}, core_.self);
  return is_taken;
}

void AnycastVisits::tell_progress(const wire::Anycast& message) {
  const bool due = message.visited.size() % told_every == 0;
  if (!due || message.origin == core_.self) return;
  core_.send(message.origin, wire::AnycastReply{.id = message.id, .searching = true});
}

// Children of unknown distance come last. Equally near ones keep the order of their adoption.
wire::Peers AnycastVisits::nearest_first(const Group& group) const {
  std::vector<std::pair<Duration, PeerRef>> children;
  for (const Child& child : group.children) {
    if (!group.may_get(child) || core_.pastry.suspected(child.peer)) continue;
    const auto round_trip = core_.pastry.proximity().steady_round_trip(child.peer);
    children.emplace_back(round_trip.value_or(Duration::max()), child.peer);
  }
  std::ranges::stable_sort(children, {}, [](const auto& child) { return child.first; });
  wire::Peers peers;
  for (const auto& [distance, peer] : children) peers.push_back(peer);
  return peers;
}

void AnycastVisits::refuse_unknown(const wire::Anycast& message) {
  reply(message, errc::no_member, {});
}

void AnycastVisits::reply(const wire::Anycast& message, boost::system::error_code error,
                          PeerRef member) {
  taker_.tell(message.origin,
              wire::AnycastReply{message.id, static_cast<std::uint16_t>(error.value()), member});
}

}  // namespace canopy::scribe
