#include "overlay/pattern/route_choice.hpp"

#include <algorithm>

namespace canopy::pattern {
namespace {

constexpr std::size_t extra_backlog_max = std::size_t{1} << 20;
constexpr std::size_t calm_bytes_max = std::size_t{256} << 10;  // of all copies, in a heartbeat
constexpr int calm_heartbeats = 5;

}  // namespace

// It also takes a pause in which the tree's last message arrives.
bool RouteChoice::has_calmed(const Crowding& crowding, MonoTime now) const {
  return now > crowding.busy_at + calm_heartbeats * host_.heartbeat() &&
         now > crowding.used_at + host_.heartbeat() / 2 + host_.pastry.round_trips().for_answer();
}

bool RouteChoice::takes_routes(const Targets& targets, bool with_tree, MonoTime now) {
  if (targets.routes.empty() || targets.routes.size() > route_peers_max || !index_.uses_routes())
    return false;
  if (const auto found = crowded_.find(targets.hash); found != crowded_.end()) {
    if (!has_calmed(found->second, now)) return false;
    crowded_.erase(found);
  }
  if (channels_.backlog() < extra_backlog_max) return true;
  // If one peer keeps up, the publisher's own link is not the limit.
  std::size_t least = SIZE_MAX;
  std::size_t copies = with_tree ? 1 : 0;
  for (const Filter* route : targets.routes) {
    if (const auto backlog = channels_.network_backlog(route->owner)) {
      least = std::min(least, *backlog);
      ++copies;
    }
  }
  if (copies < 2 || least * (copies - 1) < extra_backlog_max) return true;
  if (now > swept_at_ + calm_heartbeats * host_.heartbeat()) {
    swept_at_ = now;
    std::erase_if(crowded_, [&](const auto& text) { return has_calmed(text.second, now); });
  }
  crowded_[targets.hash] = {now, now};
  return false;
}

void RouteChoice::divert(const Targets& targets, const wire::GroupName& tree, std::size_t bytes,
                         scribe::PublishTerms& terms) {
  if (targets.routes.empty()) return;
  diverted_ += terms.count;
  if (const auto found = crowded_.find(targets.hash); found != crowded_.end()) {
    Crowding& crowding = found->second;
    const MonoTime now = crowding.used_at = host_.env.now();
    if (now >= crowding.counted_from + host_.heartbeat()) crowding = {crowding.busy_at, now, now};
    if ((crowding.bytes += bytes * targets.routes.size()) > calm_bytes_max) crowding.busy_at = now;
  }
  if (channels_.backlog() == 0) return;
  for (const Filter* route : targets.routes) {
    if (!channels_.has_parcels(route->owner, route->id)) continue;
    const Id id = scribe::group_id(tree, Id::bits);
    auto& routes = draining_[id];
    if (std::ranges::count(routes, std::pair(route->owner, route->id)) == 0)
      routes.emplace_back(route->owner, route->id);
    terms.may_leave = [this, id] { return !draining_.contains(id); };
  }
}

void RouteChoice::release() {
  for (auto next = draining_.begin(); next != draining_.end();) {
    auto& [tree, routes] = *next;
    while (!routes.empty() && !channels_.has_parcels(routes.back().first, routes.back().second))
      routes.pop_back();
    if (routes.empty()) host_.scribe.resume_publishing(tree);
    next = routes.empty() ? draining_.erase(next) : std::next(next);
  }
}

}  // namespace canopy::pattern
