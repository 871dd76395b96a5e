#include "overlay/scribe/plan/merging.hpp"

#include <algorithm>

#include "base/rare.hpp"
#include "overlay/scribe/state/membership.hpp"

namespace canopy::scribe {
namespace {

constexpr std::size_t fetch_chunks_max = 64;

// Returns the last chunk that must be delivered before the message, or 0 if the message waits for
// no chunk of this stream.
std::uint64_t awaited_chunk(const wire::Message& message, const PlanStream& stream) {
  if (const auto* barrier = get_if<wire::ChunkBarrier>(&message))
    return barrier->stream == stream.id ? barrier->last : 0;
  const auto* multicast = get_if<wire::Multicast>(&message);
  return multicast && multicast->chunks.stream == stream.id ? multicast->chunks.first - 1 : 0;
}

// A new parent may be ahead of the former one, which relies on the plan for what lies between.
std::uint64_t first_to_deliver(const PlanStream& stream, const wire::ChunkBarrier& barrier) {
  if (stream.place.version == 0) return barrier.first;
  return std::min(barrier.first, std::max(stream.place.from, stream.sent_whole + 1));
}

std::size_t held_cost(const wire::Message& message) {
  constexpr std::size_t bookkeeping_bytes = 512;
  return wire::size_estimate(message) + bookkeeping_bytes;
}

}  // namespace

void Merging::on_edge_message(const Id& group, GroupPlans& plans, PeerRef from,
                              wire::Message message) {
  const MonoTime now = core_.now();
  if (plans.held.empty()) plans.kept_up_at = now;
  for (PlanStream& stream : plans.streams) {
    const std::uint64_t awaited = awaited_chunk(message, stream);
    stream.highest = std::max(stream.highest, awaited);
    if (awaited != 0) stream.active_at = now;
  }
  std::deque<GroupPlans::Held>& queue = plans.held[from];
  if (const auto* request = get_if<wire::CreditRequest>(&message); request && !queue.empty()) {
    // The parent repeats its request to learn whether this node is alive and keeps up.
    const auto* last = get_if<wire::CreditRequest>(&queue.back().message);
    const bool repeated = last && last->mark >= request->mark;
    if (repeated || now >= queue.front().since + core_.config.flow.period / 5)
      core_.send(from, wire::Credit{group, 0, 0, receives_slowly(plans)});
    if (repeated) return;
  }
  const auto* barrier = get_if<wire::ChunkBarrier>(&message);
  if (barrier && barrier->kind == wire::BarrierKind::detached) skip_if_dropping(plans, *barrier);
  plans.held_bytes += held_cost(message);
  queue.push_back({std::move(message), now});
  advance(plans);
  // Beyond the budget, the missing chunks are given up, which releases the held messages.
  while (plans.held_bytes > core_.config.held_items_bytes_max) {
    plans.after_congestion = true;
    for (PlanStream& stream : plans.streams) give_up(plans, stream);
    advance(plans);
  }
}

// The missing chunks would have to pass the backlog that has made this node lag. Subscribers that
// drop prefer the multicasts behind the barrier.
void Merging::skip_if_dropping(GroupPlans& plans, const wire::ChunkBarrier& detached) {
  const Group* group = groups_.find(detached.group);
  PlanStream* stream = plans.find(detached.stream);
  if (!group || !stream || !only_drops(*group)) return;
  stream->congested_below = stream->highest + 1;
  stream->lost_below = std::max(stream->lost_below, stream->congested_below);
}

void Merging::on_lost(GroupPlans& plans, const wire::ChunkBarrier& lost) {
  PlanStream* stream = plans.find(lost.stream);
  if (!stream || stream->next == 0 || lost.last < stream->next) return;
  stream->lost_below = std::max(stream->lost_below, lost.last + 1);
  if (lost.kind == wire::BarrierKind::overflowed) plans.after_congestion = true;
  advance(plans);
}

void Merging::advance(GroupPlans& plans) {
  for (bool progress = true; progress;) {
    progress = false;
    for (auto queue = plans.held.begin(); queue != plans.held.end();) {
      const PeerRef sender = queue->first;
      ++queue;  // release() erases a queue that it empties.
      while (release(plans, sender)) progress = true;
    }
    for (PlanStream& stream : plans.streams) {
      const bool has_advanced = advance_stream(plans, stream);
      progress = progress || has_advanced;
    }
  }
  for (PlanStream& stream : plans.streams) {
    // The parent has answered the whole fetch, so the next one need not wait for a review.
    if (stream.fetched_last != 0 && stream.chunks.first_missing(stream.next) > stream.fetched_last)
      fetch(plans, stream);
  }
}

// Takes one step, so that a held message gets its turn between two multicasts. Returns whether the
// stream has advanced.
bool Merging::advance_stream(GroupPlans& plans, PlanStream& stream) {
  if (stream.next == 0) return false;
  const ChunkStore::Stored* first = stream.chunks.find(stream.next);
  if (first && !first->chunk.head) {
    ++stream.next;  // This chunk belongs to a multicast whose head is lost.
    return true;
  }
  if (!first || !stream.chunks.has(first->chunk.head->chunks)) {
    const std::uint64_t lost_below = std::max(stream.lost_below, stream.chunks.floor());
    if (stream.chunks.first_missing(stream.next) >= lost_below) return false;
    rare<"plans: chunks are lost">();
    if (stream.next < stream.congested_below) plans.after_congestion = true;
    const auto later = stream.chunks.all().upper_bound(stream.next);
    const std::uint64_t skipped_to =
        later == stream.chunks.all().end() ? lost_below : std::min(later->first, lost_below);
    stream.next = std::max(stream.next + 1, skipped_to);
    return true;
  }
  if (first->chunk.head->tracking.within_ms != 0 && !may_deliver_tracked(plans, stream, *first))
    return false;

  const wire::ChunkRange range = first->chunk.head->chunks;
  stream.next = range.last() + 1;
  for (const auto& [sender, queue] : plans.held) {
    const auto* barrier = get_if<wire::ChunkBarrier>(&queue.front().message);
    // This parent awaits an acknowledgement, so pass_barrier() delivers the multicast from it.
    if (barrier && barrier->stream == stream.id && barrier->ack_within_ms != 0 &&
        barrier->tracked == range.first && barrier->last == range.last())
      return true;
  }
  auto message = stream.chunks.assemble(range.first, core_.config.body_max, core_.now());
  if (!message) {
    ++core_.counters.malformed;
    return true;
  }
  // No parent has asked for an acknowledgement. Ordered groups track refills in the same way.
  if (message->epoch == 0) message->tracking = {};
  stream.known_complete = range.first;
  deliver(plans, {}, std::move(*message));
  return true;
}

// A tracked multicast waits for the parent's barrier, but not for ever.
bool Merging::may_deliver_tracked(const GroupPlans& plans, const PlanStream& stream,
                                  const ChunkStore::Stored& head) const {
  return core_.now() >= head.arrived + table_.times().starvation || is_awaited(plans, stream);
}

bool Merging::is_awaited(const GroupPlans& plans, const PlanStream& stream) {
  return stream.next != 0 && std::ranges::any_of(plans.held, [&](const auto& queue) {
           return awaited_chunk(queue.second.front().message, stream) >= stream.next;
         });
}

// Delivers the sender's oldest held message if its turn has come, and returns whether it has.
bool Merging::release(GroupPlans& plans, PeerRef from) {
  const auto queue = plans.held.find(from);
  if (queue == plans.held.end()) return false;
  const wire::Message& oldest = queue->second.front().message;
  for (PlanStream& stream : plans.streams) {
    const auto* barrier = get_if<wire::ChunkBarrier>(&oldest);
    if (barrier && barrier->stream == stream.id && stream.next == 0)
      stream.next = first_to_deliver(stream, *barrier);
    if (stream.next != 0 && stream.next <= awaited_chunk(oldest, stream)) return false;
  }
  plans.held_bytes -= held_cost(oldest);
  GroupPlans::Held held = std::move(queue->second.front());
  queue->second.pop_front();
  if (queue->second.empty()) plans.held.erase(queue);

  const Duration held_for = core_.now() - held.since;
  if (const auto* barrier = get_if<wire::ChunkBarrier>(&held.message)) {
    pass_barrier(plans, from, *barrier, held_for);
  } else if (const auto* multicast = get_if<wire::Multicast>(&held.message)) {
    // The parent has sent this multicast whole, so its chunks must not deliver it again.
    PlanStream* stream = plans.find(multicast->chunks.stream);
    if (stream && stream->next != 0) {
      stream->next = std::max(stream->next, multicast->chunks.last() + 1);
    } else if (stream &&
               multicast->chunks.first <= std::max(stream->sent_whole + 1, stream->place.from)) {
      stream->sent_whole = std::max(stream->sent_whole, multicast->chunks.last());
    } else if (stream && stream->place.version == 0) {
      stream->sent_whole = multicast->chunks.last();
    }
    deliver(plans, from, to_message(*multicast, held_for));
  } else {
    deliver(plans, from, std::move(held.message));
  }
  return true;
}

void Merging::pass_barrier(GroupPlans& plans, PeerRef from, const wire::ChunkBarrier& barrier,
                           Duration held_for) {
  PlanStream* stream = plans.find(barrier.stream);
  if (!stream) return;
  if (barrier.kind == wire::BarrierKind::detached) {
    rare<"plans: a lagging peer is fed by its Scribe parent">();
    stream->next = 0;
    stream->fetched_last = 0;
    stream->place = {};
    stream->sinks.clear();
  } else if (barrier.ack_within_ms != 0) {
    auto message = stream->chunks.assemble(barrier.tracked, core_.config.body_max, core_.now());
    if (!message) return;
    message->tracking.within_ms = std::max(left_after(barrier.ack_within_ms, held_for), 1U);
    deliver(plans, from, std::move(*message));
  }
}

void Merging::deliver(GroupPlans& plans, PeerRef from, wire::Message message) {
  if (auto* multicast = get_if<wire::Multicast>(&message)) {
    if (plans.after_congestion) multicast->after_congestion = true;
    plans.after_congestion = false;
    // Its sender was a parent when it arrived, but may have left while it waited for chunks.
    const Group* group = from ? groups_.find(multicast->group) : nullptr;
    if (group && group->judge(from, core_.now()) == SenderVerdict::stray) {
      from = {};
      if (multicast->epoch == 0) multicast->tracking = {};
    }
  }
  deliver_(from, message);
}

// --- Missing chunks ---

// Asks a Scribe parent for overdue chunks. Only a parent whose held message waits for them is known
// to have them, and the present parent is preferred.
void Merging::fetch(GroupPlans& plans, PlanStream& stream) {
  const MonoTime now = core_.now();
  const Group* group = groups_.find(stream.group);
  stream.fetched_last = 0;
  PeerRef parent;
  std::uint64_t last = 0;
  for (const auto& [sender, queue] : plans.held) {
    const std::uint64_t awaited = awaited_chunk(queue.front().message, stream);
    if (awaited < stream.next || (parent && parent == group->parent())) continue;
    parent = sender;
    last = awaited;
  }
  wire::ChunkRequest request{stream.group, stream.id};
  for (std::uint64_t number = stream.chunks.first_missing(stream.next);
       stream.next != 0 && number <= last && request.missing.size() < fetch_chunks_max;
       number = stream.chunks.first_missing(number + 1)) {
    PlanStream::Supply& supply = stream.supplies[stream.stripe_of(number)];
    const Duration patience =
        table_.times().starvation + 8 * stream.distance + 4 * table_.turn_time;
    if (supply.since != never && now >= supply.since + patience) supply.fetching = true;
    if (!supply.fetching) break;
    request.missing.push_back(number);
  }
  if (request.missing.empty()) return;
  stream.fetched_last = request.missing.back();
  stream.fetched_at = now;
  core_.send(parent, std::move(request));
}

// Counts the chunks that held messages wait for as lost. The loss is then reported or refilled like
// any other on the Scribe edge.
void Merging::give_up(GroupPlans& plans, PlanStream& stream) {
  for (const auto& [sender, queue] : plans.held) {
    stream.lost_below =
        std::max(stream.lost_below, awaited_chunk(queue.front().message, stream) + 1);
  }
}

void Merging::review(GroupPlans& plans) {
  const MonoTime now = core_.now();
  for (PlanStream& stream : plans.streams) {
    if (plans.held.empty() || core_.clock.is_stale(now)) stream.chunk_at = now;
    // A parent answers each fetch, with the chunks or with their loss, unless its link is full.
    const Group& group = *groups_.find(stream.group);
    const bool is_delayed =
        group.in_tree() && plans.held.size() == 1 && plans.held.contains(group.parent());
    const Duration patience = (is_delayed ? table_.times().overload : table_.times().abandonment) +
                              12 * stream.distance + 8 * table_.turn_time;
    const MonoTime refetch_at =
        std::max(stream.fetched_at, stream.chunk_at) + table_.times().round + 2 * stream.distance;
    if (now >= stream.chunk_at + patience) {
      give_up(plans, stream);
    } else if (stream.fetched_last == 0 || now >= refetch_at) {
      fetch(plans, stream);
    }
  }
  advance(plans);
}

// --- Slow links ---

void Merging::count_intake(std::size_t bytes) {
  const MonoTime now = core_.now();
  if (now >= intake_since_ + core_.config.flow.period) {
    intake_since_ = now;
    intake_bytes_ = 0;
  }
  intake_bytes_ += bytes;
  if (intake_bytes_ >= core_.config.flow.min_bytes) intake_fast_at_ = now;
}

// The allowance lets the root replace a failed relay first.
bool Merging::receives_slowly(const GroupPlans& plans) const {
  const Duration allowance = std::max<Duration>(2 * core_.config.flow.period,
                                                table_.times().starvation + table_.times().round);
  return !plans.held.empty() && table_.turn_time == Duration::zero() &&
         core_.now() >= std::max(plans.kept_up_at, intake_fast_at_) + allowance;
}

}  // namespace canopy::scribe
