#include "overlay/scribe/plan/plans.hpp"

#include <algorithm>

namespace canopy::scribe {
namespace {

template <class... Types>
bool holds_any_of(const wire::Message& message) {
  return (holds_alternative<Types>(message) || ...);
}

}  // namespace

Plans::Plans(Environment& core, GroupTable& groups, FlowControl& flow, Merging::Deliver deliver)
    : core_(core),
      groups_(groups),
      flow_(flow),
      table_(core, groups),
      relaying_(core, table_),
      planned_children_(core, groups, table_),
      merging_(core, groups, table_, std::move(deliver)),
      signalling_(core, groups, table_, flow, planned_children_, relaying_,
                  [this](const PlanStream& stream, const wire::PlanEntry& entry) {
                    planner_.on_entry(stream, entry);
                  }),
      planner_(core, groups, table_, flow, signalling_, relaying_) {
  groups.plans = this;
}

bool Plans::receives_slowly(const Id& group) {
  const GroupPlans* plans = table_.find(group);
  return plans && merging_.receives_slowly(*plans);
}

bool Plans::awaits_chunks(const Id& group) {
  const GroupPlans* plans = table_.find(group);
  return plans && std::ranges::any_of(plans->streams, [](const PlanStream& stream) {
           return stream.next != 0 && stream.next <= stream.highest;
         });
}

bool Plans::is_stalled(const Id& group) {
  const GroupPlans* plans = table_.find(group);
  return plans && std::ranges::any_of(plans->held, [this](const auto& queue) {
           return core_.now() >= queue.second.front().since + table_.times().round;
         });
}

bool Plans::is_draining(const Id& group) {
  const GroupPlans* plans = table_.find(group);
  const MonoTime now = core_.now();
  return plans && std::ranges::any_of(plans->streams, [&](const PlanStream& stream) {
           // A stream has ended if it has a successor, or if its announcement is overdue.
           const bool ended = &stream != &plans->streams.back() ||
                              now > stream.announced_at + 3 * table_.times().round / 2;
           return ended && stream.next != 0 && stream.next <= stream.highest &&
                  now < stream.active_at + table_.times().starvation + 8 * stream.distance;
         });
}

// --- Messages ---

bool Plans::receive(PeerRef from, wire::Message& message) {
  if (const auto* chunk = get_if<wire::Chunk>(&message)) {
    flow_.on_data(from, chunk->group, chunk->body.size());
    on_chunk(from, *chunk);
  } else if (const auto* request = get_if<wire::ChunkRequest>(&message)) {
    on_request(from, *request);
  } else if (const auto* update = get_if<wire::PlanUpdate>(&message)) {
    signalling_.on_update(from, *update);
  } else if (const auto* report = get_if<wire::PlanReport>(&message)) {
    signalling_.on_report(from, *report);
  } else if (holds_alternative<wire::ChunkBarrier>(message)) {
    on_edge_message(from, message);
  } else if (const auto* data = get_if<wire::RecoveryData>(&message)) {
    // Records that come down the tree keep their place among the multicasts. They have neither an
    // origin nor peers.
    if (table_.plans.empty() || data->origin || !data->peers.empty()) return false;
    return on_edge_message(from, message);
  } else {
    if (table_.plans.empty() ||
        !holds_any_of<wire::Multicast, wire::CreditRequest, wire::StreamUpdate, wire::EpochStart,
                      wire::LostUpTo, wire::LatestPosition>(message))
      return false;
    return on_edge_message(from, message);
  }
  return true;
}

void Plans::on_chunk(PeerRef from, const wire::Chunk& chunk) {
  GroupPlans* plans = table_.find(chunk.group);
  PlanStream* stream = plans ? plans->find(chunk.stream) : nullptr;
  if (!stream || stream->own || chunk.body.size() > core_.config.body_max) return;
  if (chunk.head && chunk.head->omitted != 0) {
    // This node is the log gateway, and cuts the chunks from the body that it has kept. If the body
    // is not here, the chunks are missed and asked for like any others.
    wire::Multicast message = *chunk.head;
    if (message.chunks.count == 0) return;
    const bool has_body = groups_.kept.restore(message);
    if (!has_body) return;
    std::vector<wire::Chunk> parts = chunks_of(message);
    parts.front().floor = chunk.floor;
    for (const wire::Chunk& part : parts) on_chunk(from, part);
    return;
  }
  merging_.count_intake(chunk.body.size());
  const bool is_new = relaying_.on_chunk(*stream, from, chunk);
  if (!is_new) return;
  if (chunk.head) watch_links(*stream);
  merging_.advance(*plans);
}

void Plans::watch_links(const PlanStream& stream) {
  const Group& group = *groups_.find(stream.group);
  for (const PeerRef sink : stream.place.sinks) flow_.watch_link(group, stream.group, sink);
}

// A request with `from` comes from a sink. One without it is a Scribe child's fetch.
void Plans::on_request(PeerRef from, const wire::ChunkRequest& request) {
  if (request.from != 0) {
    PlanStream* stream = table_.find(request.group, request.stream);
    if (stream) relaying_.on_request(*stream, from, request.from);
    return;
  }
  const Group* group = groups_.find(request.group);
  const Child* child = group ? group->children.find(from) : nullptr;
  if (child && group->may_get(*child))
    planned_children_.on_fetch(from, request, flow_.is_lagging(request.group, from));
}

// A former parent's barrier still says where the plan's multicasts begin, but its other messages
// are refused as usual.
bool Plans::on_edge_message(PeerRef from, wire::Message& message) {
  const Id id = wire::lane_of(message);
  GroupPlans* plans = table_.find(id);
  if (!plans) return false;
  auto* barrier = get_if<wire::ChunkBarrier>(&message);
  if (groups_.find(id)->judge(from, core_.now()) == SenderVerdict::stray) {
    if (!barrier || barrier->kind != wire::BarrierKind::passed) return false;
    barrier->ack_within_ms = 0;
  }
  groups_.neighbors.heard_from_parent(from, core_.now());
  const PlanStream* stream = barrier ? plans->find(barrier->stream) : nullptr;
  if (barrier && (!stream || stream->own)) return true;
  if (barrier && barrier->kind >= wire::BarrierKind::lost) {
    merging_.on_lost(*plans, *barrier);
  } else {
    merging_.on_edge_message(id, *plans, from, std::move(message));
  }
  return true;
}

// --- Peers that leave or fail ---

// A child that leaves has no subtree any more, though it may not have reported that.
void Plans::child_left(const Id& group, PeerRef child) {
  GroupPlans* plans = table_.find(group);
  if (!plans) return;
  for (PlanStream& stream : plans->streams) {
    stream.planned_children.erase(child);
    std::erase_if(stream.routes, [&](const auto& route) {
      if (route.second == child) signalling_.report(stream, {route.first, wire::PlanStatus::gone});
      return route.second == child;
    });
  }
}

// A child that is alive after all returns to the plan with its next report.
void Plans::unreachable(PeerRef peer) {
  for (auto& [id, plans] : table_.plans) {
    if (!table_.find(id)) continue;
    for (PlanStream& stream : plans.streams) {
      const auto route = stream.routes.find(peer);
      if (route != stream.routes.end() && route->second == peer) {
        planned_children_.end(stream, peer, false);
        signalling_.report(stream, {peer, wire::PlanStatus::gone});
      } else if (std::ranges::count(stream.place.sources, peer) != 0) {
        signalling_.report(stream, {peer, wire::PlanStatus::suspect});
      }
    }
  }
}

// --- State ---

void Plans::describe(wire::TreeReply& reply) {
  const GroupPlans* plans = table_.find(reply.group);
  if (!plans) return;
  if (reply.root) {
    reply.plan_stream = planner_.stream_of(reply.group);
  } else if (const PlanStream& newest = plans->streams.back(); newest.place.version != 0) {
    reply.plan_stream = newest.id;
    reply.plan_sources = newest.place.sources;
  }
}

bool Plans::has_backlog() const {
  return std::ranges::any_of(table_.plans, [this](const auto& plans) {
    return std::ranges::any_of(
        plans.second.streams, [this](const PlanStream& one) { return relaying_.has_backlog(one); });
  });
}

// --- Time ---

// Returns whether the group's entry is still needed. A departing node keeps it while chunks wait
// for their links, so that has_backlog() goes on reporting them.
bool Plans::review(const Id& id, GroupPlans& plans) {
  const MonoTime now = core_.now();
  if (!table_.find(id)) return core_.departing && has_backlog();
  for (PlanStream& stream : plans.streams) {
    for (const PeerRef source : relaying_.review(stream))
      signalling_.report(stream, {source, wire::PlanStatus::suspect});
    signalling_.review(stream);
    if (core_.clock.is_stale(now) || relaying_.has_backlog(stream)) stream.active_at = now;
  }
  merging_.review(plans);
  plans.streams.remove_if([&](PlanStream& stream) {
    if (now < stream.active_at + table_.times().expiry + 4 * table_.turn_time ||
        Merging::is_awaited(plans, stream))
      return false;
    while (!stream.planned_children.empty())
      planned_children_.end(stream, stream.planned_children.begin()->first, false);
    return true;
  });
  const bool has_streams = !plans.streams.empty();
  groups_.find(id)->has_plans = has_streams;
  return has_streams;
}

void Plans::tick() {
  const MonoTime now = core_.now();
  if (now < table_.wake) return;
  table_.wake = never;
  if (now >= review_at_) {
    review_at_ = now + table_.times().review;
    table_.turn_time = flow_.turn_time();
    for (auto plans = table_.plans.begin(); plans != table_.plans.end();) {
      const bool is_needed = review(plans->first, plans->second);
      plans = is_needed ? std::next(plans) : table_.plans.erase(plans);
    }
    relaying_.measure_uplink();
  }
  planner_.tick();
  for (auto& [id, plans] : table_.plans) {
    for (PlanStream& stream : plans.streams)
      if (stream.report_at != never && table_.find(id)) signalling_.send_due_reports(stream);
  }
  if (!table_.plans.empty()) table_.wake_at(review_at_);
}

}  // namespace canopy::scribe
