#include "overlay/delivery/route_choice.hpp"

#include <algorithm>

#include "overlay/scribe/common/planted_bug.hpp"

namespace canopy::delivery {
namespace {

constexpr int calm_heartbeats = 5;

}  // namespace

// Leaving the tree also takes a pause in which its last message arrives.
bool RouteChoice::has_calmed(const Crowding& crowding, MonoTime now) const {
  return crowding.unsent == 0 && now > crowding.busy_at + calm_heartbeats * host_.heartbeat() &&
         (!crowding.in_tree ||
          now > crowding.used_at + host_.heartbeat() / 2 + host_.pastry.round_trips().for_answer());
}

bool RouteChoice::takes_routes(const interest::Targets& targets, bool with_tree,
                               const channel::PendingBatch& pending) {
  const MonoTime now = pending.started;
  if (route_state(index_, targets) != RouteState::direct) return false;
  const bool is_forced = targets.treeless != 0;
  with_tree &= !is_forced;
  if (const auto found = crowded_.find(targets.hash); found != crowded_.end()) {
    if (!has_calmed(found->second, now)) return !(found->second.in_tree |= with_tree) || is_forced;
    crowded_.erase(found);
  }
  // Leaving the routes costs the order across names, so it depends on the name's own backlog.
  const std::uint64_t sender = with_tree ? 0 : pending.terms.sender;
  const std::size_t coming = sender != 0 ? pending.body.size() : 0;
  if (channels_.is_machine_local() ||
      channels_.backlog() + coming * targets.routes.size() < backlog_max())
    return true;
  // If one peer keeps up, the publisher's own link is not the limit.
  std::size_t least = SIZE_MAX;
  std::size_t copies = with_tree ? 1 : 0;
  for (const interest::Entry* route : targets.routes) {
    const channel::Sender::Destination& destination = channels_.destination_of(*route);
    if (!destination.is_remote() || destination.is_suspected()) continue;
    least = std::min(least, coming + channel::Sender::backlog(destination, sender));
    ++copies;
  }
  if (copies < 2 || least * (copies - 1) < (with_tree ? 4 : 1) * backlog_max()) return true;
  if (now > swept_at_ + calm_heartbeats * host_.heartbeat()) {
    swept_at_ = now;
    std::erase_if(crowded_, [&](const auto& text) { return has_calmed(text.second, now); });
  }
  crowded_[targets.hash] = {.busy_at = now, .used_at = now, .in_tree = with_tree};
  return !with_tree;
}

channel::Carriers::Carrier* RouteChoice::find_carrier(const interest::Targets& targets) {
  wire::Peers peers;
  for (const interest::Entry* route : targets.routes) {
    const channel::Sender::Destination& destination = channels_.destination_of(*route);
    if (destination.is_remote() && !destination.is_down()) peers.push_back(route->owner);
  }
  std::ranges::sort(peers);
  peers.erase(std::unique(peers.begin(), peers.end()), peers.end());
  return peers.size() < 2 ? nullptr : channels_.carriers().find(peers);
}

RouteChoice::Crowding* RouteChoice::note_use(const interest::Targets& targets, std::size_t bytes) {
  const auto found = crowded_.find(targets.hash);
  if (found == crowded_.end()) return nullptr;
  Crowding& crowding = found->second;
  const MonoTime now = crowding.used_at = host_.env.now();
  if (now >= crowding.counted_from + host_.heartbeat()) {
    crowding.counted_from = now;
    crowding.bytes = 0;
  }
  if ((crowding.bytes += bytes * targets.routes.size()) > backlog_max()) crowding.busy_at = now;
  return &crowding;
}

channel::Carriers::Carrier* RouteChoice::carrier_of(const interest::Targets& targets,
                                                    std::size_t bytes) {
  return note_use(targets, bytes) ? find_carrier(targets) : nullptr;
}

bool RouteChoice::divert(const interest::Targets& targets, const wire::GroupName& tree,
                         std::size_t bytes, scribe::PublishTerms& terms) {
  if (targets.routes.empty()) return false;
  diverted_ += terms.count;
  Crowding* const crowding = note_use(targets, bytes);
  if (crowding) {
    crowding->unsent += terms.count;
    tell_diverted(targets, *crowding);
  }
  if (channels_.backlog() == 0 || scribe::planted_bug == scribe::PlantedBug::route_not_drained)
    return crowding != nullptr;
  for (const interest::Entry* route : targets.routes) {
    if (!channels_.has_copies(route->owner, route->id)) continue;
    const Id id = scribe::group_id(tree, Id::bits);
    auto& routes = draining_[id];
    if (std::ranges::count(routes, std::pair(route->owner, route->id)) == 0)
      routes.emplace_back(route->owner, route->id);
    terms.may_leave = [this, id] { return !draining_.contains(id); };
  }
  return crowding != nullptr;
}

void RouteChoice::completed(std::uint64_t targets_hash, std::uint32_t count) {
  const auto found = crowded_.find(targets_hash);
  if (found == crowded_.end()) return;
  found->second.unsent -= std::min<std::uint64_t>(count, found->second.unsent);
  found->second.used_at = host_.env.now();
}

// Their owners can see every other reason for the tree in their own tables.
void RouteChoice::tell_diverted(const interest::Targets& targets, Crowding& crowding) {
  if (host_.env.now() < crowding.told_until) return;
  crowding.told_until = host_.env.now() + calm_heartbeats * host_.heartbeat();
  for (const interest::Entry* route : targets.routes) {
    interest::pb::Frame frame;
    frame.mutable_missed()->add_diverted(route->id);
    channels_.tell(route->owner, frame);
  }
}

void RouteChoice::release() {
  for (auto next = draining_.begin(); next != draining_.end();) {
    auto& [tree, routes] = *next;
    while (!routes.empty() && !channels_.has_copies(routes.back().first, routes.back().second))
      routes.pop_back();
    if (routes.empty()) host_.scribe.resume_publishing(tree);
    next = routes.empty() ? draining_.erase(next) : std::next(next);
  }
}

}  // namespace canopy::delivery
