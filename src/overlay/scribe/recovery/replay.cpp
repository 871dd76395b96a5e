#include "overlay/scribe/recovery/replay.hpp"

#include "overlay/scribe/recovery/inbox.hpp"

namespace canopy::scribe::recovery {
namespace {

std::size_t cost_of(const Replay::Part& part) {
  constexpr std::size_t bookkeeping_bytes = 128;
  return sizeof part + bookkeeping_bytes + part.message.body.size();
}

}  // namespace

void Replay::note_end(const StreamId& id, std::uint64_t index, MonoTime sent_at) {
  if (streams_.size() >= Inbox::streams_max && !streams_.contains(id)) return;
  Stream& stream = streams_[id];
  stream.hash = hash_of(id);
  if (index <= stream.end) return;
  stream.end = index;
  stream.end_sent_at = sent_at;
}

void Replay::add(const wire::Multicast& live, MonoTime now) {
  const StreamId id = stream_of(live);
  note_end(id, live.chain.index, now);
  if (!streams_.contains(id)) return;
  Part part{Part::Kind::batch, predecessor_of(live), now, live};
  part.message.body = unpinned(live.body);
  // A subscriber that is behind gets a request as a plain message.
  part.message.asking = {};
  put(id, live.chain.index, std::move(part), now);
}

void Replay::add(const Page& page, MonoTime made_at, MonoTime now) {
  const auto found = streams_.find(page.stream);
  if (found == streams_.end()) return;
  found->second.asked_after.reset();
  std::uint64_t reached = std::max(page.after, page.dropped);
  put_where_absent(page.stream, reached,
                   {Part::Kind::lost, page.after, time_of(page.dropped_age_ms, made_at)}, now);
  for (const KeptBatch& batch : page.batches) {
    Part part{Part::Kind::batch, std::min(reached, batch.index - batch.count),
              time_of(batch.age_ms, made_at)};
    reached = batch.index;
    // A cursor can be invented, so it gives no right to messages from under another access list.
    if (page.sealed_age_ms && batch.age_ms >= *page.sealed_age_ms) {
      part.kind = Part::Kind::lost;
      put_where_absent(page.stream, reached, std::move(part), now);
    } else {
      part.message = multicast_from(page.stream, batch);
      put(page.stream, reached, std::move(part), now);
    }
  }
  put_where_absent(page.stream, page.end, {Part::Kind::failed, reached}, now);
}

// Adds the part, which replaces those that end within its range.
void Replay::put(const StreamId& id, std::uint64_t last, Part part, MonoTime now) {
  Stream& stream = streams_.at(id);
  auto next = stream.parts.upper_bound(part.after);
  while (next != stream.parts.end() && next->first <= last) {
    const std::uint64_t key = next->first;
    ++next;
    erase(stream, key);
  }
  bytes_ += cost_of(part);
  node_bytes_ += cost_of(part);
  stream.parts.emplace(last, std::move(part));
  added_.push({id, last, now});
}

// Adds a range without messages only where there is no part yet, so that a batch which is here
// already never turns into a loss.
void Replay::put_where_absent(const StreamId& id, std::uint64_t last, Part part, MonoTime now) {
  const auto& parts = streams_.at(id).parts;
  while (part.after < last) {
    const auto next = parts.upper_bound(part.after);
    const std::uint64_t absent_until =
        next == parts.end() ? last : std::min(last, next->second.after);
    const std::uint64_t resumes_after = next == parts.end() ? last : next->first;
    if (absent_until > part.after) put(id, absent_until, part, now);
    part.after = resumes_after;
  }
}

void Replay::erase(Stream& stream, std::uint64_t key) {
  const auto part = stream.parts.extract(key);
  if (!part) return;
  bytes_ -= cost_of(part.mapped());
  node_bytes_ -= cost_of(part.mapped());
}

// A stream has one fetch at a time, because a parent remembers only one.
std::vector<Fetch> Replay::take_fetches(const Id& group, MonoTime now, Duration retry,
                                        Duration patience) {
  std::vector<Fetch> fetches;
  for (auto& [id, stream] : streams_) {
    const std::optional<std::uint64_t> wanted = std::exchange(stream.wanted_after, std::nullopt);
    if (!wanted || (stream.asked_after && now < stream.asked_at + retry)) continue;
    const bool is_repeat = stream.asked_after == wanted;
    const auto next = stream.parts.upper_bound(*wanted);
    const std::uint64_t until = next == stream.parts.end() ? stream.end : next->second.after;
    if (is_repeat && now >= stream.first_asked_at + patience) {
      stream.asked_after.reset();
      put_where_absent(id, until, {Part::Kind::lost, *wanted, stream.end_sent_at}, now);
      continue;
    }
    if (!is_repeat) stream.first_asked_at = now;
    stream.asked_after = wanted;
    stream.asked_at = now;
    fetches.push_back({group, id, *wanted, until, is_repeat});
  }
  return fetches;
}

void Replay::trim(MonoTime oldest, std::size_t bytes_max) {
  while (!added_.empty() && (added_.front().at < oldest || node_bytes_ > bytes_max)) {
    const Added first = added_.pop();
    if (const auto stream = streams_.find(first.stream); stream != streams_.end())
      erase(stream->second, first.key);
  }
  std::erase_if(streams_, [oldest](const auto& entry) {
    const Stream& stream = entry.second;
    return stream.parts.empty() && stream.end_sent_at < oldest && !stream.asked_after;
  });
}

}  // namespace canopy::scribe::recovery
