#include "overlay/scribe/plan/signalling.hpp"

#include "overlay/scribe/plan/sites.hpp"

namespace canopy::scribe {
namespace {

// This keeps a message within the limit of a header even if all names and addresses are long.
constexpr std::size_t peers_per_message = 96;

}  // namespace

bool Signalling::may_invite(const Group& group, const Child& child) const {
  return child.acknowledged && (child.cleared || !restricts_joining(group.list()));
}

// The barriers let children notice the loss of the latest chunks.
void Signalling::announce(PlanStream& stream, bool wants_reports) {
  const Group& group = *groups_.find(stream.group);
  stream.announced_at = stream.active_at = core_.now();
  stream.invited = 0;
  for (const Child& child : group.children) {
    if (!may_invite(group, child)) continue;
    ++stream.invited;
    planned_children_.send_barriers(stream.group, child.peer);
    core_.send(child.peer,
               wire::PlanUpdate{stream.group, stream.id, stream.stripes(), wants_reports});
  }
}

void Signalling::child_acknowledged(const Id& id, PeerRef child) {
  GroupPlans* plans = table_.find(id);
  if (!plans) return;
  const Group& group = *groups_.find(id);
  for (PlanStream& stream : plans->streams) {
    // The child may have lost its state. Its report shows whether it still has a place.
    planned_children_.end(stream, child, false);
    if (stream.announced_at + table_.times().quiet > core_.now() &&
        may_invite(group, *group.children.find(child)))
      core_.send(child, wire::PlanUpdate{id, stream.id, stream.stripes(), true});
  }
}

void Signalling::on_update(PeerRef from, const wire::PlanUpdate& update) {
  const MonoTime now = core_.now();
  const Group* group = groups_.find(update.group);
  if (!group || from != group->parent()) return;
  groups_.neighbors.heard_from_parent(from, now);
  PlanStream* stream = table_.find(update.group, update.stream);
  const bool added = !stream;
  if (added) stream = table_.add(update.group, update.stream, update.stripes);
  if (!stream || stream->own) return;
  if (!update.places.empty()) return hand_out(*stream, update.places);
  // An announcement must not circle in a loop that the tree has yet to notice.
  const bool moved = stream->announcer != from;
  stream->announcer = from;
  if (moved || now >= stream->announced_at + table_.times().review)
    announce(*stream, update.wants_reports || moved);
  if (update.wants_reports || moved) report_self(*stream);
}

void Signalling::hand_out(PlanStream& stream, const std::vector<wire::PlanPlace>& places) {
  const Group& group = *groups_.find(stream.group);
  std::map<PeerRef, std::vector<const wire::PlanPlace*>> by_child;
  for (const wire::PlanPlace& place : places) {
    if (place.peer == core_.self) relaying_.take_place(stream, place);
    const auto route = stream.routes.find(place.peer);
    if (route == stream.routes.end() || !group.children.contains(route->second)) continue;
    by_child[route->second].push_back(&place);
    // Once a child has its own place, this node may rely on the plan for it.
    if (place.peer == route->second && !flow_.is_lagging(stream.group, place.peer))
      stream.planned_children.try_emplace(place.peer, PlanStream::PlannedChild{place.from});
  }
  for (const auto& [child, subtree] : by_child) {
    wire::PlanUpdate update{stream.group, stream.id, stream.stripes()};
    std::size_t peers = 0;
    for (const wire::PlanPlace* place : subtree) {
      update.places.push_back(*place);
      peers += 1 + place->sources.size() + place->sinks.size();
      if (peers < peers_per_message && place != subtree.back()) continue;
      core_.send(child, update);
      update.places.clear();
      peers = 0;
    }
  }
}

// --- Reports ---

void Signalling::report_self(PlanStream& stream) {
  const Group& group = *groups_.find(stream.group);
  stream.reported = table_.uplink.estimate(core_.now());
  report(stream, {.peer = core_.self,
                  .version = stream.place.version,
                  .from = stream.place.from,
                  .invited = stream.invited,
                  .relays = core_.config.relay != RelayPolicy::receive_only && !core_.departing,
                  .uplink = stream.reported.rate,
                  .saturated = stream.reported.saturated,
                  .site = site_mark(core_.self, core_.pastry.neighborhood_set(), groups_.peers()),
                  .drops = group.is_member() && group.local.drops});
}

void Signalling::report(PlanStream& stream, const wire::PlanEntry& entry) {
  if (stream.own) return at_root_(stream, entry);
  if (stream.reports.size() >= 2 * std::size_t{core_.config.plan_peers_max}) return;
  stream.reports.push_back(entry);
  if (stream.report_at != never) return;
  stream.report_at = core_.now() + (stream.invited == 0 ? Duration() : table_.times().gathering);
  table_.wake_at(stream.report_at);
}

void Signalling::send_due_reports(PlanStream& stream) {
  if (core_.now() < stream.report_at) return table_.wake_at(stream.report_at);
  stream.report_at = never;
  const std::vector<wire::PlanEntry> entries = std::exchange(stream.reports, {});
  const PeerRef parent = groups_.find(stream.group)->parent();
  wire::PlanReport report{stream.group, stream.id};
  for (const wire::PlanEntry& entry : entries) {
    report.entries.push_back(entry);
    if (report.entries.size() < peers_per_message && &entry != &entries.back()) continue;
    if (parent) core_.send(parent, report);
    report.entries.clear();
  }
}

void Signalling::on_report(PeerRef from, const wire::PlanReport& received) {
  PlanStream* stream = table_.find(received.group, received.stream);
  if (!stream) return;
  const Group& group = *groups_.find(received.group);
  const Child* child = group.children.find(from);
  if (!child || !may_invite(group, *child)) return;
  for (const wire::PlanEntry& entry : received.entries) {
    if (entry.peer == core_.self) continue;
    if (entry.status == wire::PlanStatus::gone) {
      const auto route = stream->routes.find(entry.peer);
      // The report is out of date if the peer has moved to another child's subtree.
      if (route == stream->routes.end() || route->second != from) continue;
      stream->routes.erase(route);
    }
    if (entry.status == wire::PlanStatus::present) {
      if (entry.peer == from && flow_.is_lagging(received.group, from)) continue;
      if (stream->routes.size() >= core_.config.plan_peers_max &&
          !stream->routes.contains(entry.peer))
        continue;
      stream->routes[entry.peer] = from;
      if (entry.peer == from && entry.version != 0)
        stream->planned_children.try_emplace(from, PlanStream::PlannedChild{entry.from});
    }
    report(*stream, entry);
  }
}

// A lagging child would lose different chunks in each stripe, and complete few multicasts. On its
// Scribe edge it loses whole ones, or catches up from the history.
void Signalling::review(PlanStream& stream) {
  const Group& group = *groups_.find(stream.group);
  wire::Peers children;
  for (const auto& [child, planned] : stream.planned_children) children.push_back(child);
  for (const PeerRef child : children) {
    if (!group.children.contains(child)) {
      planned_children_.end(stream, child, false);
    } else if (flow_.is_lagging(stream.group, child)) {
      planned_children_.end(stream, child, true);
      report(stream, {child, wire::PlanStatus::gone});
    }
  }
  // Nobody may forget an ended stream while its last chunks wait for a full link.
  if (!flow_.has_returned(stream.group, stream.last_mark) &&
      core_.now() >= stream.announced_at + table_.times().round)
    announce(stream, false);
  const Uplink uplink = table_.uplink.estimate(core_.now());
  const bool changed =
      uplink.saturated != stream.reported.saturated || uplink.rate > 2 * stream.reported.rate;
  if (changed && stream.place.version != 0 && !stream.own) report_self(stream);
}

}  // namespace canopy::scribe
