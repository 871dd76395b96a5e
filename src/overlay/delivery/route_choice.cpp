#include "overlay/delivery/route_choice.hpp"

#include <algorithm>

#include "overlay/scribe/common/crowding.hpp"
#include "overlay/scribe/common/planted_bug.hpp"

namespace canopy::delivery {
namespace {

constexpr int calm_heartbeats = 5;

}  // namespace

// Returning to the routes also takes a pause, in which the tree's last message arrives.
bool RouteChoice::has_calmed(const Diversion& diversion, MonoTime now) const {
  return diversion.unsent == 0 && now > diversion.busy_at + calm_heartbeats * host_.heartbeat() &&
         now > diversion.used_at + host_.heartbeat() / 2 + host_.pastry.round_trips().for_answer();
}

bool RouteChoice::takes_routes(const interest::Targets& targets, bool with_tree,
                               const channel::PendingBatch& pending) {
  const MonoTime now = pending.started;
  if (route_state(index_, targets) != RouteState::direct) return false;
  if (targets.route_only_count != 0) return true;
  if (const auto found = diversions_.find(targets.hash); found != diversions_.end()) {
    if (!has_calmed(found->second, now)) return false;
    diversions_.erase(found);
  }
  // Leaving the routes gives up the order across names, so a text does that only if its own backlog
  // is large.
  if (!with_tree || channels_.is_machine_local() || channels_.backlog() < backlog_max())
    return true;
  // The smallest backlog counts: if one peer keeps up, the publisher's own link is not the limit.
  std::size_t least = SIZE_MAX;
  std::size_t copies = 0;
  for (const interest::Entry* route : targets.routes) {
    const channel::Sender::Destination& destination = channels_.destination_of(*route);
    if (!destination.is_remote() || destination.is_suspected()) continue;
    least = std::min(least, destination.bytes);
    ++copies;
  }
  if (least * copies < 4 * backlog_max()) return true;
  if (now > swept_at_ + calm_heartbeats * host_.heartbeat()) {
    swept_at_ = now;
    std::erase_if(diversions_, [&](const auto& text) { return has_calmed(text.second, now); });
  }
  diversions_[targets.hash] = {.busy_at = now, .used_at = now};
  return false;
}

bool RouteChoice::is_carried(std::span<channel::Sender::Destination* const> routes,
                             std::size_t bytes, const channel::PendingBatch& pending) {
  if (routes.size() < 2 || channels_.is_machine_local()) return false;
  wire::Peers& peers = remote_peers_;
  peers.clear();
  for (const channel::Sender::Destination* route : routes) {
    if (!route->is_remote() || route->is_down() || route->is_passed_over()) continue;
    if (route->may_drop()) host_.scribe.crowding().note_dropping(route->peer());
    peers.push_back(route->peer());
  }
  std::ranges::sort(peers);
  peers.erase(std::unique(peers.begin(), peers.end()), peers.end());
  if (peers.size() > 1 && pending.body.size() * (peers.size() - 1) >= backlog_max())
    host_.scribe.crowding().expect_burst();
  return channels_.carrier().takes({peers.data(), peers.size()},
                                   std::min(bytes, pending.body.size()));
}

// Counts bytes that a diverted text would have sent on its routes. Returns null if it is not
// diverted.
RouteChoice::Diversion* RouteChoice::note_use(const interest::Targets& targets, std::size_t bytes) {
  const auto found = diversions_.find(targets.hash);
  if (found == diversions_.end()) return nullptr;
  Diversion& diversion = found->second;
  const MonoTime now = host_.env.now();
  diversion.used_at = now;
  if (now >= diversion.counted_from + host_.heartbeat()) {
    diversion.counted_from = now;
    diversion.bytes = 0;
  }
  diversion.bytes += bytes * targets.routes.size();
  if (diversion.bytes > backlog_max()) diversion.busy_at = now;
  return &diversion;
}

bool RouteChoice::divert(const interest::Targets& targets, const wire::GroupName& tree,
                         std::size_t bytes, scribe::PublishTerms& terms) {
  if (targets.routes.empty()) return false;
  diverted_ += terms.count;
  Diversion* const diversion = note_use(targets, bytes);
  if (diversion) {
    diversion->unsent += terms.count;
    tell_diverted(targets, *diversion);
  }
  if (channels_.backlog() == 0 || scribe::planted_bug == scribe::PlantedBug::route_not_drained)
    return diversion != nullptr;
  for (const interest::Entry* route : targets.routes) {
    if (!channels_.has_copies(route->owner, route->id)) continue;
    const Id id = scribe::group_id(tree, Id::bits);
    auto& routes = draining_[id];
    if (std::ranges::count(routes, std::pair(route->owner, route->id)) == 0)
      routes.emplace_back(route->owner, route->id);
    terms.may_leave = [this, id] { return !draining_.contains(id); };
  }
  return diversion != nullptr;
}

void RouteChoice::completed(std::uint64_t targets_hash, std::uint32_t count) {
  const auto found = diversions_.find(targets_hash);
  if (found == diversions_.end()) return;
  found->second.unsent -= std::min<std::uint64_t>(count, found->second.unsent);
  found->second.used_at = host_.env.now();
}

// Tells the owners of the routes that their messages now come through the tree. They can see every
// other reason for that in their own tables.
void RouteChoice::tell_diverted(const interest::Targets& targets, Diversion& diversion) {
  if (host_.env.now() < diversion.told_until) return;
  diversion.told_until = host_.env.now() + calm_heartbeats * host_.heartbeat();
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
