#include "overlay/scribe/plan/relaying.hpp"

#include <algorithm>

#include "overlay/scribe/flow/flow_control.hpp"

namespace canopy::scribe {
namespace {

// A request can overtake the place that confirms it. A stream keeps this many such requests.
constexpr std::ptrdiff_t unconfirmed_sinks_max = 256;

bool is_sink(const PlanStream& stream, PeerRef peer, std::uint32_t stripe) {
  const wire::Peers& sinks = stream.place.sinks;
  const auto index = static_cast<std::size_t>(std::ranges::find(sinks, peer) - sinks.begin());
  return index < sinks.size() && (stream.place.sink_stripes[index] >> stripe & 1U) != 0;
}

// Returns the first chunk of the stripe that this node needs and lacks. A relay that has joined
// lately also needs the earlier chunks that its sinks want.
std::uint64_t first_wanted(PlanStream& stream, std::uint32_t stripe) {
  std::uint64_t from = stream.next != 0 ? stream.next : stream.place.from;
  for (const PlanStream::Sink& sink : stream.sinks) {
    if (sink.served && stream.stripe_of(sink.from) == stripe) from = std::min(from, sink.from);
  }
  from = std::max(from, stream.chunks.floor());
  from += (stripe + stream.stripes() - stream.stripe_of(from)) % stream.stripes();
  auto& [begin, end] = stream.supplies[stripe].stored;
  if (from < begin || from > end) {
    begin = from;
    end = from;
  }
  end = stream.chunks.first_missing(end, stream.stripes());
  return end;
}

}  // namespace

void Relaying::take_place(PlanStream& stream, const wire::PlanPlace& place) {
  if (place.version < stream.newest_version || place.sources.size() != stream.stripes()) return;
  stream.newest_version = place.version;
  const wire::Peers former = std::exchange(stream.place, place).sources;
  std::erase_if(stream.sinks, [&](const PlanStream::Sink& sink) {
    return sink.served && !is_sink(stream, sink.peer, stream.stripe_of(sink.from));
  });
  if (former.empty() && place.version == 1) serve_unasked(stream);
  for (PlanStream::Sink& sink : stream.sinks) {
    if (sink.served || !is_sink(stream, sink.peer, stream.stripe_of(sink.from))) continue;
    sink.served = true;
    send_stored(stream, sink);
  }
  for (std::uint32_t stripe = 0; !stream.own && stripe < stream.stripes(); ++stripe) {
    if (!former.empty() && former[stripe] == place.sources[stripe]) {
      ask_for_earlier(stream, stripe);
    } else {
      ask(stream, stripe);
    }
  }
}

// In a stream's first plan, all peers start at the same chunk. That saves waiting for the requests
// of distant sinks.
void Relaying::serve_unasked(PlanStream& stream) {
  for (const PeerRef peer : stream.place.sinks) {
    if (core_.pastry.link_status(peer).round_trip < wire::distant_round_trip ||
        std::ranges::count(stream.sinks, peer, &PlanStream::Sink::peer) != 0)
      continue;
    for (std::uint64_t first = stream.place.from; first < stream.place.from + stream.stripes();
         ++first) {
      if (is_sink(stream, peer, stream.stripe_of(first)))
        stream.sinks.push_back({.peer = peer, .from = first, .unasked = true});
    }
  }
}

// Whether a chunk that the sink asks for again is not merely on its way. Sending the stripe a
// second time would only slow a link that is already late.
bool Relaying::has_lost(const PlanStream& stream, PlanStream::Sink& sink) const {
  if (sink.unasked) {
    sink.unasked = false;  // This is its first request, and not a repeat.
    return false;
  }
  if (core_.pastry.group_backlog(sink.peer, stream.group) != 0) return false;
  if (core_.pastry.link_status(sink.peer).round_trip < wire::distant_round_trip) return true;
  if (!stream.chunks.find(sink.from)) return false;
  const wire::LinkProgress link = core_.pastry.link_progress(sink.peer);
  // On a distant path, the chunk counts as lost only if the sink still asks for it after TCP has
  // delivered all that was sent before its first repeat.
  if (sink.missed != sink.from) {
    sink.missed = sink.from;
    sink.missed_before = link.committed;
    return false;
  }
  const bool reconnected = link.committed < sink.missed_before;
  if (link.delivered < sink.missed_before && !reconnected) return false;
  sink.missed = 0;
  return true;
}

void Relaying::ask(PlanStream& stream, std::uint32_t stripe) {
  PlanStream::Supply& supply = stream.supplies[stripe];
  supply.asked_at = core_.now();
  supply.asked_from = first_wanted(stream, stripe);
  core_.send(stream.place.sources[stripe],
             wire::ChunkRequest{stream.group, stream.id, supply.asked_from});
}

void Relaying::ask_for_earlier(PlanStream& stream, std::uint32_t stripe) {
  if (first_wanted(stream, stripe) < stream.supplies[stripe].asked_from) ask(stream, stripe);
}

void Relaying::on_request(PlanStream& stream, PeerRef from, std::uint64_t first) {
  const std::uint32_t stripe = stream.stripe_of(first);
  auto sink = std::ranges::find_if(stream.sinks, [&](const PlanStream::Sink& known) {
    return known.peer == from && stream.stripe_of(known.from) == stripe;
  });
  if (sink == stream.sinks.end()) {
    if (std::ranges::count(stream.sinks, false, &PlanStream::Sink::served) >= unconfirmed_sinks_max)
      return;
    sink = stream.sinks.insert(sink, {from, first});
  }
  const bool was_served = sink->served;
  const std::uint64_t sent_from = sink->from;
  sink->served = is_sink(stream, from, stripe);
  sink->from = first;
  if (!sink->served) return;
  if (was_served && first < sent_from) {
    send_stored(stream, *sink, sent_from);
  } else if (!was_served || has_lost(stream, *sink)) {
    send_stored(stream, *sink, UINT64_MAX, was_served);
  }
  if (!stream.own) ask_for_earlier(stream, stripe);
}

void Relaying::send_stored(const PlanStream& stream, const PlanStream::Sink& sink,
                           std::uint64_t end, bool again) {
  const ChunkStore::Chunks& all = stream.chunks.all();
  for (auto at = all.lower_bound(sink.from); at != all.end() && at->first < end; ++at) {
    if (at->second.log_gateway == sink.peer && !again) continue;
    if (stream.stripe_of(at->first) == stream.stripe_of(sink.from))
      send(sink.peer, at->second.chunk);
  }
}

// Credit keeps the backlog far below this limit, unless nobody waits for the sink any more.
void Relaying::send(PeerRef to, const wire::Chunk& chunk) {
  if (core_.pastry.backlog(to) >
      2 * std::max(core_.config.window_budget, core_.config.lagging_backlog_max))
    return;
  ++core_.counters.chunks_sent;
  core_.counters.chunk_bytes_sent += chunk.body.size();
  core_.send(to, chunk);
}

// Chunks that have been delivered here are kept for others, but give way to new ones.
void Relaying::make_room(PlanStream& stream) const {
  const std::uint64_t needed = stream.next != 0 ? stream.next : UINT64_MAX;
  stream.chunks.discard_below(std::min(stream.root_floor, needed));
  const std::size_t limit = core_.config.plan_bytes_max;
  while (table_.chunk_bytes > limit && stream.chunks.bytes() > limit / (2 * table_.plans.size())) {
    const std::uint64_t oldest = stream.chunks.all().begin()->first;
    stream.chunks.discard_below(oldest + 1);
    if (oldest >= needed) stream.lost_below = std::max(stream.lost_below, oldest + 1);
  }
}

bool Relaying::on_chunk(PlanStream& stream, PeerRef from, const wire::Chunk& chunk,
                        PeerRef log_gateway) {
  const MonoTime now = core_.now();
  const std::uint32_t stripe = stream.stripe_of(chunk.number);
  const bool is_new = stream.chunks.add(chunk, now, log_gateway);
  if (!is_new) {
    ++core_.counters.chunks_duplicate;
    return false;
  }
  stream.active_at = now;
  stream.chunk_at = now;
  stream.highest = std::max(stream.highest, chunk.number);
  stream.root_floor = std::max(stream.root_floor, chunk.floor);
  if (stream.place.version != 0 && stream.place.sources[stripe] == from)
    stream.supplies[stripe].fetching = false;
  for (const PlanStream::Sink& sink : stream.sinks) {
    if (sink.peer == log_gateway) continue;
    if (sink.served && sink.from <= chunk.number && stream.stripe_of(sink.from) == stripe)
      send(sink.peer, chunk);
  }
  make_room(stream);
  return true;
}

// A source that lacks the chunks itself is not to blame. It answers the probe, and the peer next
// to the fault reports that.
wire::Peers Relaying::review(PlanStream& stream) {
  wire::Peers failed;
  const MonoTime now = core_.now();
  stream.distance =
      stream.announcer ? core_.pastry.link_status(stream.announcer).round_trip : Duration::zero();
  for (const PeerRef source : stream.place.sources)
    stream.distance = std::max(stream.distance, core_.pastry.link_status(source).round_trip);
  stream.distance = if_distant(stream.distance);
  const Duration patience = table_.times().patience + 2 * stream.distance + table_.turn_time / 4;
  std::erase_if(stream.probed_at, [&](const auto& probe) {
    return core_.clock.is_stale(now) || !core_.pastry.suspected(probe.first);
  });
  for (std::uint32_t stripe = 0; !stream.own && stripe < stream.stripes(); ++stripe) {
    PlanStream::Supply& supply = stream.supplies[stripe];
    const std::uint64_t wanted = first_wanted(stream, stripe);
    // Chunks that the Scribe parent has supplied are no progress of the source.
    const bool advanced = supply.wanted != wanted && !supply.fetching;
    supply.wanted = wanted;
    if (wanted > stream.highest || advanced || supply.since == never || core_.clock.is_stale(now)) {
      supply.since = wanted > stream.highest ? never : now;
      continue;
    }
    if (stream.place.version == 0 || now < std::max(supply.since, supply.asked_at) + patience)
      continue;
    const PeerRef source = stream.place.sources[stripe];
    const MonoTime probed_at = stream.probed_at.try_emplace(source, now).first->second;
    if (now >= probed_at + patience && !core_.pastry.link_is_alive(source) &&
        std::ranges::count(failed, source) == 0)
      failed.push_back(source);
    ++core_.counters.chunk_requests_repeated;
    core_.pastry.suspect(source);
    ask(stream, stripe);
  }
  return failed;
}

bool Relaying::has_backlog(const PlanStream& stream) const {
  return std::ranges::any_of(stream.sinks, [&](const PlanStream::Sink& sink) {
    return sink.served && core_.pastry.group_backlog(sink.peer, stream.group) != 0;
  });
}

// The uplink counts as backlogged only if most links are, because a backlog on a few of them may be
// the fault of their receivers.
void Relaying::measure_uplink() {
  decltype(samples_) samples;
  std::uint64_t bytes = 0;
  std::size_t backlogged = 0;
  Duration distance{};
  for (const auto& [id, group] : table_.plans) {
    for (const PlanStream& stream : group.streams) {
      for (const PeerRef sink : stream.place.sinks) {
        const auto [sample, added] = samples.try_emplace(sink);
        if (!added) continue;
        distance = std::max(distance, if_distant(core_.pastry.link_status(sink).round_trip));
        sample->second = {core_.pastry.link_progress(sink).delivered,
                          core_.pastry.backlog(sink) != 0};
        const auto before = samples_.find(sink);
        if (before == samples_.end() || before->second.delivered > sample->second.delivered)
          continue;
        bytes += sample->second.delivered - before->second.delivered;
        backlogged += sample->second.backlogged ? 1 : 0;
      }
    }
  }
  const MonoTime now = core_.now();
  // After a retransmission, TCP acknowledges the data of two round trips at once.
  if (now - sampled_at_ < 4 * distance) return;
  table_.uplink.sample(bytes, now - sampled_at_, 2 * backlogged > samples.size(), now, distance);
  samples_ = std::move(samples);
  sampled_at_ = now;
}

}  // namespace canopy::scribe
