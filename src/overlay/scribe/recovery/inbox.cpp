#include "overlay/scribe/recovery/inbox.hpp"

#include "overlay/scribe/common/planted_bug.hpp"
#include "overlay/scribe/common/time_left.hpp"
#include "overlay/wire/split.hpp"

namespace canopy::scribe::recovery {
namespace {

std::size_t held_cost(const wire::Multicast& message) {
  constexpr std::size_t map_node_bytes = 64;
  return sizeof(Inbox::Hole::Held) + map_node_bytes + message.body.size();
}

}  // namespace

std::uint64_t Inbox::Stream::missing_until() const {
  return hole->held.empty() ? hole->known : predecessor_of(hole->held.begin()->second.message);
}

Inbox::Stream* Inbox::find(const StreamId& id) {
  const std::span all = streams();
  if (all.size() == 1) return all[0].id == id ? all.data() : nullptr;
  const auto found = std::ranges::lower_bound(all, id, {}, &Stream::id);
  return found != all.end() && found->id == id ? &*found : nullptr;
}

Inbox::Stream* Inbox::enter(const StreamId& id, MonoTime now, Output& output) {
  if (Stream* known = find(id)) return known;
  // Old streams are forgotten only when their room is needed, so an inbox needs no timer.
  if (streams_.size() == streams_.capacity() || streams_.size() == streams_max) {
    const auto is_old = [&](const Stream& one) {
      return !one.hole && one.heard_at + memory_ < now;
    };
    streams_.erase(std::remove_if(streams_.begin(), streams_.end(), is_old), streams_.end());
  }
  if (streams_.size() == streams_max) return nullptr;
  const auto place = std::partition_point(streams_.begin(), streams_.end(),
                                          [&](const Stream& one) { return one.id < id; });
  // A publisher starts another stream only when the previous one has expired.
  if (place != streams_.begin() && same_publisher(place[-1].id, id))
    give_up(place[-1], now, output);
  return &*streams_.insert(place, Stream{.id = id, .heard_at = now});
}

Inbox::Verdict Inbox::judge(const Stream& stream, const wire::Multicast& message) {
  const std::uint64_t index = message.chain.index;
  if (index > stream.index) {
    const bool follows = predecessor_of(message) <= stream.index;
    return follows || planted_bug == PlantedBug::hole_ignored ? Verdict::next : Verdict::early;
  }
  if (index <= stream.lost_up_to) return Verdict::lost;
  return index <= stream.start ? Verdict::late : Verdict::repeat;
}

void Inbox::pass_over(Stream& stream, std::uint64_t index, MonoTime now, Output& output) {
  if (index <= stream.index) return;
  if (stream.hole) {
    advance(stream, index, Skipped::not_owed, now, output);
  } else {
    stream.index = index;
    stream.start = index;
  }
  release(stream, now, output);
}

void Inbox::accept(Stream& stream, wire::Multicast& message) {
  stream.started = true;
  const std::uint64_t fresh = message.chain.index - stream.index;
  stream.index = message.chain.index;
  if (fresh >= message.count) return;
  const auto rest = static_cast<std::uint32_t>(fresh);
  message = wire::slice(message, message.count - rest, rest);
}

void Inbox::expect(Stream& stream, std::uint64_t index, MonoTime now) {
  if (index <= stream.index) return;
  if (!stream.hole) {
    stream.hole = std::make_unique<Hole>(Hole{.held = {}, .progress_at = now});
    ++holes_;
  }
  stream.hole->known = std::max(stream.hole->known, index);
}

void Inbox::hold(Stream& stream, wire::Multicast&& message, MonoTime now) {
  const std::uint64_t index = message.chain.index;
  expect(stream, index, now);
  message.body = unpinned(message.body);
  const std::size_t cost = held_cost(message);
  const bool is_new =
      stream.hole->held.try_emplace(index, Hole::Held{std::move(message), now}).second;
  if (!is_new) return;
  held_bytes_ += cost;
  node_bytes_ += cost;
}

// Moves the stream on to `index`, and delivers the held batches on the way and those that then
// follow. The stream must have a hole, which stays open until release().
void Inbox::advance(Stream& stream, std::uint64_t index, Skipped skipped, MonoTime now,
                    Output& output) {
  const auto skip_to = [&](std::uint64_t last) {
    if (last <= stream.index) return;
    const std::uint64_t count = last - stream.index;
    stream.index = last;
    if (skipped == Skipped::not_owed) {
      if (!stream.started) stream.start = last;
      return;
    }
    stream.lost_up_to = last;
    output.lose(stream.started ? count : 0, {stream.id, last});
    stream.started = true;
  };
  auto& held = stream.hole->held;
  while (!held.empty() && stream.missing_until() <= std::max(index, stream.index)) {
    skip_to(stream.missing_until());
    auto [message, since] = std::move(held.extract(held.begin()).mapped());
    held_bytes_ -= held_cost(message);
    node_bytes_ -= held_cost(message);
    // A page has brought this batch in the meantime.
    if (message.chain.index <= stream.index) continue;
    accept(stream, message);
    message.asking.within_ms = left_after(message.asking.within_ms, now - since);
    output.deliver(std::move(message), true);
  }
  skip_to(index);
}

void Inbox::release(Stream& stream, MonoTime now, Output& output) {
  stream.heard_at = now;
  if (!stream.hole) return;
  advance(stream, stream.index, Skipped::not_owed, now, output);
  stream.hole->progress_at = now;
  stream.hole->asked_at = never;
  if (stream.index < stream.hole->known) return;
  stream.hole.reset();
  --holes_;
}

void Inbox::fill(Stream& stream, const Page& page, MonoTime made_at, MonoTime joined_at,
                 MonoTime now, Output& output) {
  // A page that begins beyond the index says nothing about the first missing message.
  if (!stream.hole || page.after > stream.index || page.end <= stream.index) return;
  // The page may answer a member that misses more. Later messages are still on their way here.
  const std::uint64_t known = stream.hole->known;
  const bool owes_dropped = stream.started || time_of(page.dropped_age_ms, made_at) >= joined_at;
  advance(stream, std::min(page.dropped, known), owes_dropped ? Skipped::lost : Skipped::not_owed,
          now, output);
  for (const KeptBatch& batch : page.batches) {
    if (batch.index - batch.count >= known) break;
    // Indexes between the batches of a page belong to failed publishes, which are no loss.
    advance(stream, batch.index - batch.count, Skipped::not_owed, now, output);
    const bool precedes_join = !stream.started && time_of(batch.age_ms, made_at) < joined_at;
    if (batch.index <= stream.index || precedes_join) continue;
    if (!output.takes(batch)) return release(stream, now, output);
    wire::Multicast message = multicast_from(stream.id, batch);
    accept(stream, message);
    output.deliver(std::move(message), false);
  }
  advance(stream, std::min(page.end, known), Skipped::not_owed, now, output);
  release(stream, now, output);
}

void Inbox::give_up(Stream& stream, MonoTime now, Output& output) {
  if (!stream.hole) return;
  advance(stream, stream.hole->known, Skipped::lost, now, output);
  release(stream, now, output);
}

}  // namespace canopy::scribe::recovery
