#include "overlay/scribe/plan/planned_children.hpp"

#include <algorithm>

#include "base/find.hpp"
#include "base/rare.hpp"

namespace canopy::scribe {

bool PlannedChildren::carries(PeerRef child, const wire::Multicast& message) {
  const wire::ChunkRange& range = message.chunks;
  PlanStream* stream = table_.find(message.group, range.stream);
  if (!stream) return false;
  const auto found = stream->planned_children.find(child);
  if (found == stream->planned_children.end()) return false;
  PlanStream::PlannedChild& planned = found->second;
  if (range.first < std::max({planned.from, planned.first, stream->chunks.floor()})) return false;
  // The child may fetch the chunks from here, so this node must have all of them.
  if (stream->known_complete != range.first && !stream->chunks.has(range)) return false;
  stream->known_complete = range.first;

  // The child delivers nothing before its first barrier, and waits with a tracked multicast.
  const bool urgent = planned.first == 0 || message.tracking.within_ms != 0;
  if (planned.first == 0) {
    send_barriers(message.group, child);
    planned.first = range.first;
  }
  planned.last = std::max(planned.last, range.last());
  if (urgent) {
    send_barrier(*stream, child,
                 {.ack_within_ms = message.tracking.within_ms, .tracked = range.first});
  }
  return true;
}

void PlannedChildren::send_barrier(PlanStream& stream, PeerRef child, wire::ChunkBarrier barrier) {
  PlanStream::PlannedChild& planned = stream.planned_children.at(child);
  barrier.group = stream.group;
  barrier.stream = stream.id;
  barrier.first = planned.first;
  barrier.last = planned.last;
  planned.told = planned.last;
  groups_.neighbors.sent_to(child, core_.now());
  core_.send(child, barrier);
}

void PlannedChildren::send_barriers(const Id& group, PeerRef child) {
  GroupPlans* plans = table_.find(group);
  if (!plans) return;
  for (PlanStream& stream : plans->streams) {
    const auto planned = stream.planned_children.find(child);
    if (planned != stream.planned_children.end() && planned->second.told < planned->second.last)
      send_barrier(stream, child, {});
  }
}

void PlannedChildren::end(PlanStream& stream, PeerRef child, bool detach) {
  if (!stream.planned_children.contains(child)) return;
  send_barriers(stream.group, child);
  if (detach) send_barrier(stream, child, {.kind = wire::BarrierKind::detached});
  stream.planned_children.erase(child);
}

void PlannedChildren::on_fetch(PeerRef child, const wire::ChunkRequest& request, bool lagging) {
  const std::size_t backlog = core_.pastry.group_backlog(child, request.group);
  if (request.missing.empty() || backlog > core_.config.child_backlog_max) return;
  PlanStream* stream = table_.find(request.group, request.stream);
  if (stream) stream->active_at = core_.now();
  // If most of the root's sinks have a backlog, the chunks are probably still in the root's own
  // queues, and copies would only delay them.
  const auto is_queued = [&](PeerRef sink) {
    return core_.pastry.group_backlog(sink, request.group) != 0;
  };
  if (stream && stream->own && stream->chunks.find(request.missing.front()) &&
      2 * std::ranges::count_if(stream->place.sinks, is_queued) > std::ssize(stream->place.sinks))
    return;
  if (PlanStream::PlannedChild* planned =
          stream ? find_mapped(stream->planned_children, child) : nullptr) {
    // The previous answer may still wait for the link.
    if (backlog != 0 && request.missing.front() <= planned->fetched) return;
    planned->fetched = request.missing.back();
  }
  std::uint64_t lost = 0;
  for (const std::uint64_t number : request.missing) {
    if (const ChunkStore::Stored* stored = stream ? stream->chunks.find(number) : nullptr) {
      rare<"plans: a Scribe parent serves a chunk">();
      ++core_.counters.chunks_fetched;
      core_.send(child, stored->chunk);
    } else {
      lost = std::max(number, stream ? stream->chunks.floor() - 1 : 0);
    }
  }
  if (lost == 0) return;
  const auto kind = lagging ? wire::BarrierKind::overflowed : wire::BarrierKind::lost;
  core_.send(child, wire::ChunkBarrier{request.group, request.stream, kind, 0, lost});
}

}  // namespace canopy::scribe
